//! The response types of muster's admin API. The server serializes them, and the SDK and the command line deserialize them.
//!
//! The OpenAPI document is derived from them, so their comments also describe the API.

#![warn(missing_docs)]

pub mod answers;
pub mod approval;
pub mod audit;
pub mod configs;
pub mod details;
pub mod drains;
pub mod envelopes;
pub mod logins;
pub mod migration;
pub mod plans;
pub mod pods;
pub mod pushes;
pub mod refusals;
#[doc(hidden)]
pub mod sentences;
pub mod sites;
mod spread;
