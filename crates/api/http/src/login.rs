//! The ways in which the callers of an API log in.

/// The credentials that an API accepts besides `Authorization: Bearer`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Login {
    /// No others.
    Bearer,
    /// The header or parameter `accessToken`, and the parameters `username` and `password`.
    Nacos,
    /// `Authorization: Basic`.
    Basic,
    /// The cookie of the console. Browsers add it by themselves, so only pages of this node may change something with it.
    Session,
}
