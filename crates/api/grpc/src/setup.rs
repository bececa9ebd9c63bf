//! What a client says about itself when it sets up a stream.

use muster_config::Client;
use muster_wire::grpc::ConnectionSetup;

/// The setup of a stream.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Setup {
    pub(crate) request: ConnectionSetup,
    /// The client's address according to the client. It is shown in listings, and selects gray versions of configurations.
    pub(crate) client_ip: Box<str>,
}

/// What a client library does with the requests of the server.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Habits {
    /// It answers a `ClientDetectionRequest`. Hyperf throws an exception instead.
    pub(crate) answers_probes: bool,
    pub(crate) moves: Moves,
}

/// What makes a client move to another node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Moves {
    /// Java. It moves once for each `ConnectResetRequest` and each failed health check. It tries a named server once, and then all
    /// its servers until one accepts it.
    OncePerSignal,
    /// muster's SDK. After a request or a failed check, it tries a named server and each other one once. It ignores signals meanwhile.
    WhenAsked,
    /// Go. After a request it sends a health check, and moves if that fails. It would try a named server for ever, without a pause. It
    /// tries each registration only once.
    AfterFailedCheck,
    /// Python. It ignores the request, and sends health checks only while it makes no calls. It also moves when a call is refused as
    /// unregistered. Its calls fail while it has no connection.
    AfterFailedIdleCheck,
    /// Most libraries move after a failed health check.
    #[default]
    Unknown,
}

impl Moves {
    /// Whether the client is known to go on working while it moves, and to register its instances at the next node in time. Only such a
    /// client is asked to leave a node that has a majority.
    pub(crate) fn is_safe(self, limits_requests: bool) -> bool {
        match self {
            Moves::OncePerSignal | Moves::WhenAsked => true,
            // A rate limit could refuse its only attempt to register.
            Moves::AfterFailedCheck => !limits_requests,
            // Its calls fail meanwhile, and it registers again by a timer of 30 s, which can outlast the lease.
            Moves::AfterFailedIdleCheck => false,
            Moves::Unknown => false,
        }
    }

    /// Whether the client may be told the address of its next server.
    pub(crate) fn takes_name(self) -> bool {
        matches!(self, Moves::OncePerSignal | Moves::WhenAsked)
    }
}

/// Characters kept of an address. The longest addresses have 45.
const CLIENT_IP_CHARS_MAX: usize = 64;

impl Setup {
    pub(crate) fn new(request: ConnectionSetup, client_ip: &str) -> Self {
        Self {
            request,
            client_ip: client_ip.chars().take(CLIENT_IP_CHARS_MAX).collect(),
        }
    }

    pub(crate) fn is_naming(&self) -> bool {
        self.request.is_naming()
    }

    /// Returns what the library of the client is known to do. Of an unknown one, nothing is expected that Nacos does not expect.
    pub(crate) fn habits(&self) -> Habits {
        let (answers_probes, moves) = match self.request.client_version.split(':').next() {
            Some("Nacos-Java-Client") => (true, Moves::OncePerSignal),
            Some("muster-sdk") => (true, Moves::WhenAsked),
            Some("Nacos-Go-Client") => (true, Moves::AfterFailedCheck),
            Some("Nacos-Python-Client") => (true, Moves::AfterFailedIdleCheck),
            Some("Nacos-Rust-Client" | "Nacos-CSharp-Client") => (true, Moves::Unknown),
            _ => (false, Moves::Unknown),
        };
        Habits { answers_probes, moves }
    }

    /// Describes the client for the rules of gray versions. SDKs put `app_` before the names of the labels that their users set.
    pub(crate) fn config_client(&self) -> Client {
        let labels = self.request.labels.iter();
        let own = labels.filter_map(|(name, value)| Some((name.strip_prefix("app_")?.to_owned(), value.to_string())));
        Client {
            address: self.client_ip.to_string(),
            app: self.request.app().to_owned(),
            agent: self.request.client_version.clone(),
            tag: String::new(),
            labels: own.collect(),
        }
    }

    /// Whether the client may use services of `namespace`. Clients name their namespace or leave it out.
    pub(crate) fn may_be_of(&self, namespace: &str) -> bool {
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
