//! Uses of `hapax_client::limits`. Written by `tests/compat/make/rust_surface.py`.

use super::{any, is};
use hapax_client as hapax;

const _: () = {
    const _: usize = hapax::limits::BATCH_VERBS;
};

const _: () = {
    const _: usize = hapax::limits::CHECKPOINT_BYTES;
};

const _: () = {
    const _: usize = hapax::limits::ENTRY_BYTES;
};

const _: () = {
    const _: usize = hapax::limits::ENTRY_COMMANDS;
};

const _: () = {
    const _: usize = hapax::limits::FIELDS;
};

const _: () = {
    const _: usize = hapax::limits::FIELD_NAME_BYTES;
};

const _: () = {
    const _: usize = hapax::limits::KEY_BYTES;
};

const _: () = {
    const _: usize = hapax::limits::LABEL_BYTES;
};

const _: () = {
    const _: u32 = hapax::limits::LIST_ROWS;
};

const _: () = {
    const _: usize = hapax::limits::METADATA_BYTES;
};

const _: () = {
    const _: usize = hapax::limits::OPERATION_BYTES;
};

const _: () = {
    const _: usize = hapax::limits::PRINCIPAL_BYTES;
};

const _: () = {
    const _: usize = hapax::limits::REASON_BYTES;
};

const _: () = {
    const _: usize = hapax::limits::RESULT_BYTES;
};

const _: () = {
    const _: u32 = hapax::limits::SHARDS;
};

const _: () = {
    const _: usize = hapax::limits::TENANT_SEGMENTS;
};

const _: () = {
    const _: usize = hapax::limits::TENANT_SEGMENT_BYTES;
};

const _: () = {
    const _: usize = hapax::limits::TRACE_BYTES;
};

const _: () = {
    const _: u64 = hapax::limits::WAIT_MS;
};
