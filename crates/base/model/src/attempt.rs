//! What a client has tried to register.

/// The names of a registration as its client has sent them. They may break any rule.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RegistrationAttempt {
    pub namespace: String,
    pub group: String,
    pub name: String,
    /// Host and port.
    pub address: String,
}
