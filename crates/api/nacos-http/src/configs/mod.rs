//! The configuration centre over HTTP: `/v1/cs`, `/v2/cs`, `/v3/client/cs`, `/v3/admin/cs` and `/v3/console/cs`.
//!
//! The versions share their handlers. [`version::Version`] knows how their parameters and answers differ.

mod contents;
mod endpoints;
mod gray;
mod history;
mod listeners;
mod parameters;
mod search;
mod selectors;
mod transfer;
mod version;
mod writer;

pub(crate) use endpoints::apis;
