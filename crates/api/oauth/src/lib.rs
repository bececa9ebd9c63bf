//! The OAuth2 authorization server: it issues tokens to services and users, and lets other servers verify these tokens.
//!
//! Errors have the form of RFC 6749, section 5.2. The paths have no prefix, because clients look for `/.well-known` at the root.
//! Parameters can also be in the query string, as with Spring's authorization server. The query string can therefore contain secrets, and
//! must never be logged.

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
