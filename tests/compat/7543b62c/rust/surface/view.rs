//! Uses of `hapax_client::view`. Written by `tests/compat/make/rust_surface.py`.

use super::{any, is};
use hapax_client as hapax;

const _: () = {
    fn rebuild(it: hapax::view::Page) -> hapax::view::Page {
        match it {
            hapax::view::Page { rows, next } => hapax::view::Page {
                rows: is::<Vec<hapax::view::Row>>(rows),
                next: is::<Option<hapax::Address>>(next),
            },
        }
    }
    fn has_traits() where hapax::view::Page: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::view::Row) -> hapax::view::Row {
        match it {
            hapax::view::Row { address, view } => hapax::view::Row {
                address: is::<hapax::Address>(address),
                view: is::<hapax::View>(view),
            },
        }
    }
    fn has_traits() where hapax::view::Row: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn is_same(it: hapax::view::StateKind) -> hapax::StateKind { it }
};

const _: () = {
    fn is_same(it: hapax::view::View) -> hapax::View { it }
};

const _: () = {
    fn rebuild(it: hapax::view::ViewDetail) -> hapax::view::ViewDetail {
        match it {
            hapax::view::ViewDetail { outcome, checkpoint, label, first_trace, value, resolution } => hapax::view::ViewDetail {
                outcome: is::<Option<hapax::Outcome>>(outcome),
                checkpoint: is::<hapax::Blob>(checkpoint),
                label: is::<Option<hapax::Label>>(label),
                first_trace: is::<Option<hapax::Trace>>(first_trace),
                value: is::<Option<hapax::Money>>(value),
                resolution: is::<Option<_>>(resolution),
            },
        }
    }
    fn has_traits() where hapax::view::ViewDetail: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};
