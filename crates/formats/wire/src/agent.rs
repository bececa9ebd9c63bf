//! The client library that sent a request, identified by its `User-Agent`, and how it behaves.

/// The client libraries that behave differently.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum AgentFamily {
    /// `Nacos-Java-Client`. Node's SDK uses this name, too.
    Java,
    Go,
    CSharp,
    /// `Nacos-C-Client`, or `vip-client4cpp` as it was called before.
    C,
    Dns,
    /// Our own SDK.
    Muster,
    /// Python, browsers, curl and all others.
    Other,
}

/// A client library and its version.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Agent {
    pub family: AgentFamily,
    /// Major, minor and patch version. Missing parts are 0.
    pub version: (u32, u32, u32),
}

/// The text in front of the version of each library.
const KNOWN: [(&str, AgentFamily); 8] = [
    ("Nacos-Java-Client:v", AgentFamily::Java),
    ("Nacos-Go-Client:v", AgentFamily::Go),
    // The spelling of Go's SDK 1.0.0, which has the same small receive buffer.
    ("Nacos-go-Client:v", AgentFamily::Go),
    ("Nacos-CSharp-Client:v", AgentFamily::CSharp),
    ("Nacos-C-Client:v", AgentFamily::C),
    ("vip-client4cpp:v", AgentFamily::C),
    ("Nacos-DNS:v", AgentFamily::Dns),
    ("muster-sdk:v", AgentFamily::Muster),
];

/// The largest UDP payload over IPv4: 65,535 bytes without the IP and UDP headers.
pub const DATAGRAM_BYTES_MAX: usize = 65_507;

/// The receive buffer of Go's SDK, v1 and v2. It loses datagrams that are longer.
const GO_DATAGRAM_BYTES_MAX: usize = 4_024;

impl Agent {
    /// Parses the headers `User-Agent` and `Client-Version`. As in Nacos, the second counts only if the first is absent
    /// or blank.
    pub fn parse(user_agent: Option<&str>, client_version: Option<&str>) -> Self {
        let text = Self::text(user_agent, client_version);
        KNOWN
            .iter()
            .find_map(|(prefix, family)| {
                let version = parse_version(text.strip_prefix(prefix)?);
                Some(Self {
                    family: *family,
                    version,
                })
            })
            .unwrap_or(Self {
                family: AgentFamily::Other,
                version: (0, 0, 0),
            })
    }

    /// The text of the header that counts.
    pub fn text<'a>(user_agent: Option<&'a str>, client_version: Option<&'a str>) -> &'a str {
        let nonblank = |header: Option<&'a str>| header.map(str::trim).filter(|text| !text.is_empty());
        nonblank(user_agent).or(nonblank(client_version)).unwrap_or("")
    }

    /// Whether the library sends beats and renews subscriptions in the background, and hides their failures from the application. Python's
    /// library does not: applications send beats themselves, and a failed poll ends a subscription.
    pub fn retries_in_background(&self) -> bool {
        matches!(self.family, AgentFamily::Java | AgentFamily::Go)
    }

    /// The size of the largest datagram that the client can receive.
    pub fn datagram_bytes_max(&self) -> usize {
        match self.family {
            AgentFamily::Go => GO_DATAGRAM_BYTES_MAX,
            _ => DATAGRAM_BYTES_MAX,
        }
    }

    /// Whether the client expects `dom` and `hosts[].serviceName` to contain the group.
    pub fn grouped_names(&self) -> bool {
        self.family == AgentFamily::Muster || self.is_java_1()
    }

    /// Whether `PUT /instance` of an unknown instance is an error. For all other clients it registers the
    /// instance.
    pub fn strict_put(&self) -> bool {
        self.is_java_1()
    }

    fn is_java_1(&self) -> bool {
        self.family == AgentFamily::Java && self.version >= (1, 0, 0)
    }
}

/// Parses the leading `N.N.N` of a version. Missing parts are 0, and anything behind it (`-SNAPSHOT`) is ignored.
fn parse_version(text: &str) -> (u32, u32, u32) {
    let mut parts = text.split('.').map(|part| {
        let digits = part.bytes().take_while(u8::is_ascii_digit).count();
        part[..digits].parse::<u32>().unwrap_or(0)
    });
    let mut next = || parts.next().unwrap_or(0);
    (next(), next(), next())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn agent(text: &str) -> Agent {
        Agent::parse(Some(text), None)
    }

    #[test]
    fn versions_compare_as_numbers() {
        assert_eq!(agent("Nacos-C-Client:v1.0.9").version, (1, 0, 9));
        assert_eq!(agent("Nacos-C-Client:v1.0.112-SNAPSHOT").version, (1, 0, 112));
        assert_eq!(agent("Nacos-Java-Client:v99999999999.1").version, (0, 1, 0));
    }

    #[test]
    fn the_client_version_header_is_read_only_without_a_user_agent() {
        let java = Some("Nacos-Java-Client:v1.0.0");
        assert_eq!(Agent::parse(None, java).family, AgentFamily::Java);
        assert_eq!(Agent::parse(Some("  "), java).family, AgentFamily::Java);
        assert_eq!(Agent::parse(Some("curl"), java).family, AgentFamily::Other);
    }

    #[test]
    fn the_go_client_gets_at_most_4024_bytes_and_others_a_whole_datagram() {
        assert_eq!(agent("Nacos-Go-Client:v1.1.4").datagram_bytes_max(), 4_024);
        assert_eq!(agent("Nacos-go-Client:v1.0.1").datagram_bytes_max(), 4_024);
        assert_eq!(agent("Nacos-Java-Client:v1.4.6").datagram_bytes_max(), 65_507);
        assert_eq!(agent("muster-sdk:v0.1.0").datagram_bytes_max(), 65_507);
    }

    #[test]
    fn java_from_1_0_has_grouped_names_and_a_strict_put() {
        for (text, grouped, strict) in [
            ("Nacos-Java-Client:v1.0.0", true, true),
            ("Nacos-Java-Client:v0.9.9", false, false),
            ("Nacos-Go-Client:v1.1.4", false, false),
            ("muster-sdk:v0.1.0", true, false),
            ("curl/8", false, false),
        ] {
            assert_eq!(
                (agent(text).grouped_names(), agent(text).strict_put()),
                (grouped, strict),
                "{text}"
            );
        }
    }
}
