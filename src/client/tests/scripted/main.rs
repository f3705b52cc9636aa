//! The client against scripted nodes: what it sends, to whom, how often and when.

mod concluding;
#[cfg(feature = "testing")]
mod defaults;
mod examples;
mod executing;
#[cfg(feature = "tower")]
mod first_sent;
#[cfg(feature = "testing")]
mod flow_cases;
#[cfg(all(feature = "testing", feature = "tower"))]
#[cfg(feature = "testing")]
mod flows;
mod holder;
#[cfg(feature = "tower")]
mod layer;
#[cfg(all(feature = "testing", feature = "tower"))]
mod layer_flows;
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
