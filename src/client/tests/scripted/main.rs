//! The client against scripted nodes: what it sends, to whom, how often and when.

mod concluding;
mod examples;
mod executing;
mod holder;
#[cfg(feature = "tower")]
mod layer;
#[cfg(feature = "tower")]
mod layer_losses;
#[cfg(feature = "tower")]
mod layer_requests;
mod leaving;
mod losing;
mod model;
mod once;
mod routing;
#[cfg(feature = "testing")]
mod testing;
mod traffic;
mod trust;
mod verbs;
mod world;
