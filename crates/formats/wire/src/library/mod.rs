//! The table of client libraries: how each is recognized, and what it can do.
//!
//! A client names its library in its *agent*: a header in HTTP, and `clientVersion` in gRPC. Other code may show an agent, but decides
//! only by the fields of [`Library`]. A client can claim any agent, so no permission depends on it.

mod moves;
#[cfg(test)]
mod tests;

use crate::releases::release_of_sdk;
pub use moves::Moves;
use muster_model::Release;

/// The largest UDP payload over IPv4: 65,535 bytes without the IP and UDP headers.
pub const DATAGRAM_BYTES_MAX: usize = 65_507;

/// The agent that is recorded for all of Eureka's clients.
pub const EUREKA_AGENT: &str = "Eureka";

/// How the agents of HTTP clients begin that no Java program uses.
const AGENTS_WITHOUT_JAVA: [&str; 7] = [
    "python-",
    "Python",
    "Go-http-client/",
    "Prometheus/",
    "lua-resty-http/",
    "axios/",
    "curl/",
];

/// What a client library can do, and what it needs. The library is the subject of each field.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Library {
    /// Can be used by Spring Cloud's load balancer, which keeps a list for longer than the library does (G13).
    pub may_cache_lists: bool,

    // Nacos's HTTP API
    /// Expects `dom` and `hosts[].serviceName` to contain the group.
    pub needs_grouped_names: bool,
    /// Expects an error from `PUT /instance` of an unknown instance. For other clients, that request registers the instance.
    pub needs_strict_put: bool,
    /// Sends beats and renews subscriptions in the background, and hides their failures from the application.
    pub retries_in_background: bool,
    /// Repeats a failed long poll for configurations, and does not report the failure.
    pub repeats_long_polls: bool,
    /// Follows at least eight redirects of a `GET`.
    pub follows_redirects: bool,
    /// Keeps its list after the status 304. In a first lookup, that is an empty list and no error.
    pub accepts_not_modified: bool,
    /// Lets its caller choose any timeout for a long poll, and gives up soon after it.
    pub needs_exact_timeout: bool,
    /// Never writes `null` or `PUBLIC` for the default namespace.
    pub names_namespaces_literally: bool,
    /// Names its application in a query only if it subscribes with its next request.
    pub announces_subscriptions: bool,
    /// Sends a `GET` whenever any web page asks for it.
    pub obeys_web_pages: bool,

    // UDP
    /// Renews a subscription after the `cacheMillis` of the last answer, so one that is overdue has ended.
    pub renews_on_time: bool,
    /// Loses datagrams that are longer.
    pub datagram_bytes_max: usize,
    /// Reads no datagram while it waits for the answer to a poll.
    pub reads_answer_first: bool,
    /// Puts off its next beat whenever a list describes its own instance differently than the list before.
    pub delays_beat_after_change: bool,
    /// Applies a list that looks older than the one that it has, and logs a warning.
    pub warns_of_older_lists: bool,

    // gRPC
    /// Answers a `ClientDetectionRequest`.
    pub answers_probes: bool,
    pub moves: Moves,
    /// Connects again after each longer message, and its own instances are then missing for some seconds.
    pub message_bytes_max: usize,
    /// Computes the times of an instance from its metadata, so a push can leave them out.
    pub computes_instance_times: bool,
    /// Ignores a list that looks older than the one that it has from another node. So no list may look older than the subscription.
    pub ignores_older_lists: bool,
    /// Keeps its copy of a list if the answer to its subscription names no service.
    pub skips_nameless_lists: bool,
    /// After a move to another node, a lookup of a list fails instead of using the copy, until the library has subscribed again.
    pub subscribes_before_lookup: bool,
    /// Also queries its subscribed services over gRPC, and lets the answer replace a newer push.
    pub polls_subscriptions: bool,
    /// Drops a list with the time that it knows, also after a move to another node.
    pub ignores_same_time: bool,
    /// Understands the refusal of a registration, query or subscription only as an `ErrorResponse`.
    pub needs_error_response: bool,
    /// Tells the application why a registration is invalid only after an `ErrorResponse`, and otherwise returns no error.
    pub drops_typed_reasons: bool,
    /// Fails on a member of a list that Nacos 2 does not send.
    pub needs_nacos_2_lists: bool,

    // Eureka
    /// Tries its next server after a failed renewal.
    pub retries_renewals: bool,
    /// Chooses the server for deltas apart from the server for renewals.
    pub fetches_deltas_apart: bool,

    // All HTTP APIs
    /// Has 3 s for all attempts of a write together, so it tries another node only after a quick refusal.
    pub needs_quick_refusal: bool,
    pub after_misdirected: AfterMisdirected,
}

/// What a library does after the status 421. `docs/reference/client-statuses.md` has the table, from the source of each library.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AfterMisdirected {
    Unknown,
    /// The call fails, although the library would try again after 503.
    GivesUp,
    /// It tries again, as after 503.
    Repeats,
}

/// Scripts, and libraries that are not listed. Nothing is expected of them that Nacos does not expect.
const UNKNOWN: Library = Library {
    may_cache_lists: false,
    needs_grouped_names: false,
    needs_strict_put: false,
    retries_in_background: false,
    repeats_long_polls: false,
    follows_redirects: false,
    accepts_not_modified: false,
    needs_exact_timeout: false,
    names_namespaces_literally: false,
    announces_subscriptions: false,
    obeys_web_pages: false,
    renews_on_time: false,
    datagram_bytes_max: DATAGRAM_BYTES_MAX,
    reads_answer_first: false,
    delays_beat_after_change: false,
    warns_of_older_lists: false,
    answers_probes: false,
    moves: Moves::Unknown,
    message_bytes_max: usize::MAX,
    computes_instance_times: false,
    ignores_older_lists: false,
    skips_nameless_lists: false,
    subscribes_before_lookup: false,
    polls_subscriptions: false,
    ignores_same_time: false,
    needs_error_response: false,
    drops_typed_reasons: false,
    needs_nacos_2_lists: false,
    retries_renewals: false,
    fetches_deltas_apart: false,
    needs_quick_refusal: false,
    after_misdirected: AfterMisdirected::Unknown,
};

/// What all of Nacos's libraries have in common.
const NACOS: Library = Library {
    repeats_long_polls: true,
    ..UNKNOWN
};

const JAVA: Library = Library {
    accepts_not_modified: true,
    follows_redirects: true,
    renews_on_time: true,
    may_cache_lists: true,
    needs_grouped_names: true,
    needs_strict_put: true,
    retries_in_background: true,
    delays_beat_after_change: true,
    warns_of_older_lists: true,
    answers_probes: true,
    moves: Moves::OncePerSignal,
    computes_instance_times: true,
    ignores_older_lists: true,
    skips_nameless_lists: true,
    subscribes_before_lookup: true,
    after_misdirected: AfterMisdirected::Repeats,
    ..NACOS
};

/// Node's library for naming uses the agent of Java 1.0.0.
const NODE: Library = Library {
    accepts_not_modified: false,
    follows_redirects: false,
    ..JAVA
};

const NODE_CONFIGS: Library = Library {
    after_misdirected: AfterMisdirected::Repeats,
    ..NACOS
};

const JAVA_2_BEFORE_2_2: [&str; 2] = ["Nacos-Java-Client:v2.0.", "Nacos-Java-Client:v2.1."];

const JAVA_BEFORE_1: Library = Library {
    needs_grouped_names: false,
    needs_strict_put: false,
    ..NODE
};

const GO: Library = Library {
    follows_redirects: true,
    renews_on_time: true,
    retries_in_background: true,
    datagram_bytes_max: 4_024,
    answers_probes: true,
    moves: Moves::AfterFailedCheck,
    ignores_same_time: true,
    drops_typed_reasons: true,
    after_misdirected: AfterMisdirected::Repeats,
    ..NACOS
};

/// Over HTTP, applications send the beats themselves, and a failed poll ends a subscription.
const PYTHON: Library = Library {
    answers_probes: true,
    moves: Moves::AfterFailedIdleCheck,
    ignores_same_time: true,
    after_misdirected: AfterMisdirected::GivesUp,
    ..NACOS
};

const RUST: Library = Library {
    answers_probes: true,
    message_bytes_max: 4 << 20,
    ignores_older_lists: true,
    needs_error_response: true,
    ..NACOS
};

const C_SHARP: Library = Library {
    renews_on_time: true,
    answers_probes: true,
    after_misdirected: AfterMisdirected::GivesUp,
    ..NACOS
};

/// Hyperf throws an exception when it is probed.
const HYPERF: Library = Library {
    needs_nacos_2_lists: true,
    ..NACOS
};

const MUSTER: Library = Library {
    after_misdirected: AfterMisdirected::Repeats,
    renews_on_time: true,
    needs_grouped_names: true,
    needs_exact_timeout: true,
    names_namespaces_literally: true,
    announces_subscriptions: true,
    reads_answer_first: true,
    answers_probes: true,
    moves: Moves::WhenAsked,
    ..UNKNOWN
};

const BROWSER: Library = Library {
    obeys_web_pages: true,
    ..UNKNOWN
};

/// In doubt, a drain waits for a cache.
const MAYBE_SPRING: Library = Library {
    may_cache_lists: true,
    ..UNKNOWN
};

/// Netflix's library and Spring Cloud have the agent of the HTTP client that they use.
const EUREKA_JAVA: Library = Library {
    fetches_deltas_apart: true,
    ..MAYBE_SPRING
};

/// Java 1.x leaves the agent of its requests for configurations to the JDK. Spring Cloud can do that for Eureka.
const JDK: Library = Library {
    follows_redirects: true,
    repeats_long_polls: true,
    needs_quick_refusal: true,
    after_misdirected: AfterMisdirected::GivesUp,
    ..EUREKA_JAVA
};

/// Eureka's libraries for Java and Python, where a renewal or a delta shows that the client is no other program with the same agent.
const EUREKA_CLIENT: Library = Library {
    retries_renewals: true,
    after_misdirected: AfterMisdirected::Repeats,
    ..MAYBE_SPRING
};

const EUREKA_NODE: Library = Library {
    after_misdirected: AfterMisdirected::GivesUp,
    ..EUREKA_CLIENT
};

impl Library {
    /// Returns the library with this agent. The first row that fits counts.
    pub fn of(agent: &str) -> &'static Self {
        let begins = |prefix: &str| agent.starts_with(prefix);
        match agent {
            "Nacos-Java-Client:v1.0.0" => &NODE,
            _ if JAVA_2_BEFORE_2_2.into_iter().any(begins) => &Self {
                polls_subscriptions: true,
                ..JAVA
            },
            _ if begins("Nacos-Java-Client") && is_version_1_or_later(agent) => &JAVA,
            _ if begins("Nacos-Java-Client") => &JAVA_BEFORE_1,
            // With 421, the login of such an application would fail for good.
            _ if release_of_sdk(agent).is_some_and(|it| Some(it) < Release::of_version("0.6.0")) => &Self {
                after_misdirected: AfterMisdirected::GivesUp,
                ..MUSTER
            },
            _ if begins("muster-sdk") => &MUSTER,
            _ if begins("Nacos-Go-Client") => &GO,
            // Version 1.0.0 has this spelling. It is not known to hide failures.
            _ if begins("Nacos-go-Client") => &Self {
                retries_in_background: false,
                ..GO
            },
            _ if begins("Nacos-Python-Client") => &PYTHON,
            _ if begins("Nacos-Rust-Client") => &RUST,
            _ if begins("Nacos-CSharp-Client") => &C_SHARP,
            _ if begins("Nacos-Hyperf-Client") => &HYPERF,
            // From 3.0 on. Earlier versions call themselves Java's.
            _ if begins("Nacos-Node-Client") => &Self {
                answers_probes: true,
                ..NACOS
            },
            _ if begins("Nacos-SDK-Java") => &Self {
                may_cache_lists: true,
                ..NACOS
            },
            _ if begins("Nacos-") => &NACOS,
            _ if begins("Java/") => &JDK,
            _ if begins("Java") || begins("Apache-HttpClient") => &EUREKA_JAVA,
            // Nacos's library uses neither, so their polls of Nacos's API fill no cache of Spring.
            _ if begins("Jersey") || begins("ReactorNetty") => &Self {
                may_cache_lists: false,
                ..EUREKA_JAVA
            },
            _ if begins("Mozilla/") => &BROWSER,
            _ if mentions_java(agent) => &MAYBE_SPRING,
            "" | EUREKA_AGENT => &MAYBE_SPRING,
            _ => &UNKNOWN,
        }
    }

    /// Returns the library that sends these values of `User-Agent` and `Client-Version`.
    pub fn of_headers(user_agent: Option<&str>, client_version: Option<&str>) -> &'static Self {
        match client_version {
            // Node's library for configurations leaves `User-Agent` to its HTTP client.
            Some(version) if version.starts_with("nodejs-") => &NODE_CONFIGS,
            _ => Self::of(agent_text(user_agent, client_version)),
        }
    }

    /// Whether the sender of these headers can read a list that is compressed with gzip.
    ///
    /// Most of Nacos's libraries write `Accept-Encoding` themselves, and some cannot unpack the answer: Java 1.3.1 and 1.3.2
    /// (alibaba/nacos#3790), and C# (nacos-sdk-csharp#161). Java 1.4.0 and 1.4.1 miss a `Content-Encoding` in lower case, as
    /// HAProxy writes it. So only those count that are known to.
    pub fn unpacks_gzip(agent: &str, accept_encoding: &str) -> bool {
        if let Some(version) = agent.strip_prefix("Nacos-Java-Client:v") {
            let mut numbers = version.split('.').map(|number| number.parse().unwrap_or(0_u32));
            let version = [(); 3].map(|()| numbers.next().unwrap_or(0));
            return version >= [1, 4, 2] && names_gzip(accept_encoding);
        }
        if agent.starts_with("Nacos-") {
            // Go's HTTP client adds exactly this header, and then unpacks the answer itself.
            return agent.starts_with("Nacos-Go-Client") && accept_encoding == "gzip";
        }
        names_gzip(accept_encoding)
    }

    /// Returns the library that fetches a list from Eureka. Spring Cloud can use any HTTP client for that, so only the agent of another
    /// language rules it out.
    pub fn of_eureka_fetch(agent: &str) -> &'static Self {
        let is_other_language = AGENTS_WITHOUT_JAVA.iter().any(|start| agent.starts_with(start));
        if is_other_language { &UNKNOWN } else { &MAYBE_SPRING }
    }

    /// Returns the library that sends a renewal to Eureka. The agent does not tell such a library from a script.
    pub fn of_eureka_renewal(
        has_dirty_timestamp: bool,
        user_agent: Option<&str>,
        accept_encoding: Option<&str>,
    ) -> &'static Self {
        // Java and Python send `lastDirtyTimestamp`. eureka-js-client 4.5 sends neither parameters nor an agent.
        let is_node = user_agent.is_none() && accept_encoding == Some("gzip, deflate");
        match (has_dirty_timestamp, is_node) {
            (true, _) => &EUREKA_CLIENT,
            (false, true) => &EUREKA_NODE,
            (false, false) => &UNKNOWN,
        }
    }

    /// Returns the library that fetches a delta from Eureka, if it chooses the server for that apart from the server for renewals.
    pub fn of_eureka_delta(agent: &str) -> Option<&'static Self> {
        Self::of(agent).fetches_deltas_apart.then_some(&EUREKA_CLIENT)
    }
}

/// Returns the agent of an HTTP request. As in Nacos, `Client-Version` counts only if `User-Agent` is absent or blank.
pub fn agent_text<'a>(user_agent: Option<&'a str>, client_version: Option<&'a str>) -> &'a str {
    let nonblank = |header: Option<&'a str>| header.map(str::trim).filter(|text| !text.is_empty());
    nonblank(user_agent).or(nonblank(client_version)).unwrap_or("")
}

/// Whether a value of `Accept-Encoding` has gzip with a weight above 0.
pub fn names_gzip(accept_encoding: &str) -> bool {
    accept_encoding.split(',').any(|entry| {
        let (name, weight) = entry.split_once(';').unwrap_or((entry, "q=1"));
        let weight = weight
            .trim()
            .strip_prefix(['q', 'Q'])
            .and_then(|rest| rest.strip_prefix('='))
            .and_then(|number| number.parse::<f32>().ok());
        name.trim().eq_ignore_ascii_case("gzip") && weight.is_some_and(|weight| weight > 0.0)
    })
}

fn is_version_1_or_later(java_agent: &str) -> bool {
    let version = java_agent.strip_prefix("Nacos-Java-Client:v").unwrap_or("");
    matches!(version.as_bytes(), [b'1'..=b'9', ..])
}

fn mentions_java(agent: &str) -> bool {
    agent
        .as_bytes()
        .windows(4)
        .any(|word| word.eq_ignore_ascii_case(b"java"))
}
