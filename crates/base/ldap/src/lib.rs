//! The client for an LDAP directory, such as OpenLDAP or Active Directory. It knows nothing about users and roles.
//!
//! [`Directory::connect`] returns a [`Connection`] to the first server that answers, bound as the account for searches.
//! [`Connection::find`] searches for a person, and [`Connection::verify`] binds as that person (RFC 4513, 5.1.3).
//!
//! - No password is sent before TLS is set up, unless [`Config::plaintext`] says so.
//! - An empty password is never sent. Servers can answer such a bind with success (RFC 4513, 5.1.2).
//! - Names are escaped in filters (RFC 4515, 3). No DN is built from a name: the DN of a bind is the one that the server has sent.
//! - Referrals and aliases are not followed.
//! - Each operation ends within [`Config::timeout`]. The lookup of a server's name does not count.

mod config;
mod connection;
mod directory;
mod entry;
mod error;
mod filters;

pub use config::{Config, Server, ServiceAccount};
pub use connection::Connection;
pub use directory::{Directory, Servers};
pub use entry::{Entry, fold};
pub use error::Error;
pub use filters::{is_attribute, is_filter};
