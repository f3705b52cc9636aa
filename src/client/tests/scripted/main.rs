//! The client against scripted nodes: what it sends, to whom, how often and when.

mod concluding;
#[cfg(feature = "testing")]
mod defaults;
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
#[cfg(feature = "testing")]
mod recovering;
#[cfg(feature = "testing")]
mod revisions;
mod routing;
mod stored_forms;
#[cfg(feature = "testing")]
mod testing;
mod traces;
mod traffic;
mod trust;
mod verbs;
mod world;
