//! What the handlers of all pages share: the state, the visitor, the chosen namespace, and failures as pages.

pub(crate) mod assets;
pub(crate) mod catch_up;
pub(crate) mod failure;
pub(crate) mod forms;
pub(crate) mod frame;
pub(crate) mod key;
pub(crate) mod namespace;
pub(crate) mod service_list;
pub(crate) mod state;
pub(crate) mod visit;
