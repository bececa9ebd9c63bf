//! The pages for configurations. Each file has the handlers of a page and its HTML. The store checks all permissions.
//!
//! Every change is shown before it is made, with its secrets masked. The form then carries a digest of what the visitor has seen,
//! and the change is made only if that is still true. So a node keeps nothing between two requests.

pub(crate) mod acts;
mod clients;
pub(crate) mod compare;
mod difference;
pub(crate) mod editor;
mod history;
mod line_ends;
pub(crate) mod list;
pub(crate) mod one;
pub(crate) mod parts;
mod selection;
mod texts;
pub(crate) mod transfer;
