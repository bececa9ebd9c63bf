//! What a client says about itself when it sets up a stream.

use muster_wire::Library;
use muster_wire::grpc::ConnectionSetup;

/// The setup of a stream.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Setup {
    pub request: ConnectionSetup,
    /// The client's address according to the client. It is shown in listings, and selects gray versions of configurations.
    pub client_ip: Box<str>,
}

/// Characters kept of an address. The longest addresses have 45.
const CLIENT_IP_CHARS_MAX: usize = 64;

impl Setup {
    pub fn new(request: ConnectionSetup, client_ip: &str) -> Self {
        Self {
            request,
            client_ip: client_ip.chars().take(CLIENT_IP_CHARS_MAX).collect(),
        }
    }

    pub fn is_naming(&self) -> bool {
        self.request.is_naming()
    }

    pub fn library(&self) -> &'static Library {
        Library::of(&self.request.client_version)
    }

    /// Whether the client may use services of `namespace`. Clients name their namespace or leave it out.
    pub fn may_be_of(&self, namespace: &str) -> bool {
        self.request.tenant.is_empty() || self.request.tenant == namespace
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_namespace_has_two_names() {
        let of = |tenant: &str| {
            let request = ConnectionSetup {
                tenant: tenant.to_owned(),
                ..ConnectionSetup::default()
            };
            Setup::new(request, "")
        };
        assert!(of("").may_be_of("public") && of("").may_be_of("prod"));
        assert!(of("public").may_be_of("public") && !of("public").may_be_of("prod"));
        assert!(of("prod").may_be_of("prod") && !of("prod").may_be_of("public"));
    }
}
