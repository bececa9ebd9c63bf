//! OAuth2: tokens for services and users, and what other servers need to check them.
//!
//! Errors have the form of RFC 6749, section 5.2. The paths have no prefix, because clients look for `/.well-known` at the root.
//! Parameters can also be in the query, as with Spring's authorization server. So the query must never be logged.

mod audiences;
mod authorize;
mod client;
mod endpoints;
mod failure;
mod issuer;
mod page;
mod state;
mod token;
mod tokens;

pub use endpoints::apis;
pub use state::OAuth;
