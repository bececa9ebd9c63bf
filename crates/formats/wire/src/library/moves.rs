//! How a client library moves its gRPC connection to another node.

/// What makes a client move to another node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Moves {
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
    Unknown,
}

impl Moves {
    /// Whether the client is known to go on working while it moves, and to register its instances at the next node in time. Only such a
    /// client is asked to leave a node that has a majority.
    pub fn is_safe(self, limits_requests: bool) -> bool {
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
    pub fn takes_name(self) -> bool {
        matches!(self, Moves::OncePerSignal | Moves::WhenAsked)
    }
}
