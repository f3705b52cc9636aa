//! The client against scripted nodes: what it sends, to whom, how often and when.

mod concluding;
mod examples;
mod executing;
#[cfg(feature = "tower")]
mod first_sent;
mod holder;
#[cfg(feature = "tower")]
mod layer;
#[cfg(feature = "tower")]
mod layer_losses;
#[cfg(feature = "tower")]
mod layer_requests;
#[cfg(feature = "tower")]
mod layer_streams;
mod leaving;
mod losing;
mod marking;
mod model;
mod once;
#[cfg(all(feature = "testing", feature = "tower"))]
#[rustfmt::skip]
#[allow(warnings, clippy::all, clippy::restriction, clippy::pedantic, reason = "a fixture that is never edited")]
#[path = "../../../../tests/compat/7543b62c/rust/mod.rs"]
mod release_7543b62c;
#[cfg(all(feature = "testing", feature = "tower"))]
#[rustfmt::skip]
#[allow(warnings, clippy::all, clippy::restriction, clippy::pedantic, reason = "a fixture that is never edited")]
#[path = "../../../../tests/compat/946a75a/rust/mod.rs"]
mod release_946a75a;
#[cfg(feature = "testing")]
mod recovering;
mod released_bytes;
#[cfg(feature = "testing")]
mod revisions;
mod routing;
#[cfg(feature = "testing")]
mod testing;
mod traces;
mod traffic;
mod trust;
mod verbs;
mod world;
