//! The answers of muster's admin API. The server writes these types, and the client library and the command line read them.
//!
//! The OpenAPI document is derived from them, so their comments also describe the API.

#![warn(missing_docs)]

pub mod answers;
pub mod configs;
mod confirmations;
pub mod envelopes;
pub mod migration;
pub mod sites;
mod spread;

pub use confirmations::Confirmations;
