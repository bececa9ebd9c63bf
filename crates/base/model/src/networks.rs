//! Networks as written in the settings: `10.0.0.0/8`, `fd00::/8`, or a single address.

use ipnet::IpNet;
use std::net::IpAddr;

/// A list of networks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Networks(Vec<IpNet>);

/// The text is not a network.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not a network such as 10.0.0.0/8")]
pub struct NotANetwork {
    text: String,
}

impl Networks {
    /// # Errors
    /// The first text that is not a network.
    pub fn parse(texts: &[String]) -> Result<Self, NotANetwork> {
        let parsed = texts
            .iter()
            .map(|text| network(text.trim()).ok_or_else(|| NotANetwork { text: text.clone() }));
        parsed.collect::<Result<_, _>>().map(Self)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether the address is in one of the networks. IPv4-mapped IPv6 addresses count as IPv4.
    pub fn contain(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        self.0.iter().any(|network| network.contains(&address))
    }
}

fn network(text: &str) -> Option<IpNet> {
    let single = text.parse::<IpAddr>().map(IpNet::from);
    single.or_else(|_| text.parse()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn networks(texts: &[&str]) -> Result<Networks, NotANetwork> {
        Networks::parse(&texts.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>())
    }

    #[test]
    fn an_address_is_in_the_list_if_one_of_the_networks_contains_it() {
        let networks = networks(&["10.0.0.0/8", "192.0.2.7", "fd00::/8"]).unwrap();
        for (address, inside) in [
            ("10.255.0.1", true),
            ("11.0.0.1", false),
            ("192.0.2.7", true),
            ("192.0.2.8", false),
            ("fd12::1", true),
            ("fe80::1", false),
            ("::ffff:10.0.0.1", true),
        ] {
            assert_eq!(networks.contain(address.parse().unwrap()), inside, "{address}");
        }
    }

    #[test]
    fn an_empty_list_contains_nothing_and_zero_bits_contain_the_family() {
        assert!(!networks(&[]).unwrap().contain("8.8.8.8".parse().unwrap()));
        let v4 = networks(&["0.0.0.0/0"]).unwrap();
        assert!(v4.contain("8.8.8.8".parse().unwrap()));
        assert!(!v4.contain("::1".parse().unwrap()));
    }

    #[test]
    fn an_invalid_network_is_refused_with_its_text() {
        for text in [
            "10.0.0.0/33",
            "10.0.0/8",
            "host",
            "",
            "10.0.0.0/",
            "::/129",
            "10.0.0.0/-1",
        ] {
            assert!(networks(&[text]).is_err(), "{text}");
        }
    }
}
