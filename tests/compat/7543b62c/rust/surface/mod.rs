//! Uses of everything public in `hapax_client`. Written by `tests/compat/make/rust_surface.py`.

mod admin;
mod command;
mod env;
mod fingerprint;
mod first_sent;
mod keys;
mod layer;
mod limits;
mod map;
mod replies;
mod request;
mod status;
mod testing;
mod top_1;
mod top_2;
mod view;

/// Requires a type.
fn is<T>(it: T) -> T {
    it
}

/// A value of a type that has no public name.
fn any<T>() -> T {
    unreachable!("compiled, never run")
}
