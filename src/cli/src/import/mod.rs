//! From a file to records in the cluster.
//!
//! Contract: one pass checks the whole file, and a second one writes. What is ambiguous stops the import before the
//! first write, and memory does not grow with the file.
//!
//! | module | holds |
//! |---|---|
//! | `fault` | why a row cannot be imported |
//! | `read` | the rows of a file |
//! | `exported` | the lines of an export |
//! | `map` | the record of a row |
//! | `load` | the two passes |

pub(crate) mod exported;
mod fault;
pub(crate) mod load;
pub(crate) mod map;
pub(crate) mod read;
