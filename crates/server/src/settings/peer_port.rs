//! Checks who can reach the port for members.

use super::tree::{AccessMode, Settings};
use std::net::IpAddr;

/// What errors advise if the members have no proof of membership.
const NEW_KEY: &str =
    "run `muster key new > cluster.key` once, copy the file to every member, and set `peer.cluster_key`";
/// The release 46b4f80 has neither TLS between the members nor logins. Its cluster cannot store a user until all members are upgraded.
const OLD_MEMBERS: &str = "To join members of a version without keys, also add `--set peer.plaintext_too=true` until all members \
    are upgraded, and `--set access.mode=observe` until all clients log in";

impl Settings {
    /// Refuses to open the port for members to other machines without a proof of membership.
    pub(super) fn check_peer(&self) -> Vec<(&'static str, String)> {
        let mut wrong = self.peer.check();
        if !wrong.is_empty() || self.may_open_peer_port() {
            return wrong;
        }
        let mut members = self.members.members().iter();
        if members.any(|member| !is_loopback(&member.peer_address)) {
            wrong.push((
                "peer.cluster_key",
                format!("members on other machines need a shared key: {NEW_KEY}. {OLD_MEMBERS}"),
            ));
        } else if self.peer_listen.is_some_and(|address| !address.ip().is_loopback()) {
            wrong.push((
                "peer_listen",
                format!("can be reached from other machines, which needs a shared key: {NEW_KEY}. {OLD_MEMBERS}"),
            ));
        }
        wrong
    }

    /// Whether the port for members is on loopback, although the other members call this node at another address.
    pub(crate) fn is_hidden_from_members(&self) -> bool {
        self.peer_listen().ip().is_loopback() && !is_loopback(&self.local_member().peer_address)
    }

    /// Warns of a forgotten `--listen`. The node starts anyway, because a tunnel or a sidecar can forward to loopback.
    pub(super) fn loopback_warning(&self) -> Option<String> {
        let member = self.local_member();
        if self.listen.ip().is_loopback() && !is_loopback(&member.client_address) {
            let (listen, address) = (self.listen, member.client_address);
            return Some(format!(
                "this node listens on loopback ({listen}), so other machines cannot reach it at its member address {address}: set \
                 --listen to an address of this machine, such as 0.0.0.0:{}",
                listen.port()
            ));
        }
        self.is_hidden_from_members().then(|| {
            format!(
                "the port for members is on loopback ({}), so the other members cannot reach it at {}: correct peer_listen",
                self.peer_listen(),
                member.peer_address
            )
        })
    }

    /// Whether other machines may reach the port for members.
    pub(super) fn may_open_peer_port(&self) -> bool {
        self.peer.members_config().is_some() || self.access.mode == Some(AccessMode::Open)
    }
}

/// Whether `address`, which is `host:port`, is on this machine.
fn is_loopback(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let host = host.trim_start_matches('[').trim_end_matches(']');
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(change: impl FnOnce(&mut Settings)) -> Vec<&'static str> {
        let mut settings = Settings::default();
        change(&mut settings);
        settings.check().into_iter().map(|(key, _)| key).collect()
    }

    fn members(settings: &mut Settings, text: &str) {
        settings.members = text.parse().unwrap();
    }

    #[test]
    fn only_a_listener_on_loopback_with_a_member_address_elsewhere_causes_a_warning() {
        for (own, listen, peer_listen, advice, is_hidden) in [
            ("10.0.0.1:8848", "127.0.0.1:8848", None, Some("--listen"), true),
            ("a.internal:8848", "[::1]:8848", None, Some("--listen"), true),
            (
                "10.0.0.1:8848",
                "127.0.0.1:8848",
                Some("10.0.0.1:9849"),
                Some("--listen"),
                false,
            ),
            (
                "10.0.0.1:8848",
                "10.0.0.1:8848",
                Some("127.0.0.1:9849"),
                Some("peer_listen"),
                true,
            ),
            ("10.0.0.1:8848", "0.0.0.0:8848", None, None, false),
            ("localhost:8848", "127.0.0.1:8848", None, None, false),
        ] {
            let mut settings = Settings::default();
            members(&mut settings, &format!("1@{own}"));
            settings.peer.cluster_key = Some("cluster.key".into());
            settings.listen = listen.parse().unwrap();
            settings.peer_listen = peer_listen.map(|address| address.parse().unwrap());
            let warnings = settings.warnings().concat();
            assert!(
                advice.map_or(warnings.is_empty(), |it| warnings.contains(it)),
                "{own} {listen}: {warnings}"
            );
            assert_eq!(settings.is_hidden_from_members(), is_hidden, "{own} {listen}");
        }
    }

    #[test]
    fn members_on_other_machines_need_a_proof() {
        for elsewhere in [
            "1@10.0.0.1:8848,2@127.0.0.1:8858",
            "1@a.internal:8848",
            "1@[2001:db8::1]:8848",
        ] {
            assert_eq!(refused(|s| members(s, elsewhere)), ["peer.cluster_key"], "{elsewhere}");
            let with_key = |s: &mut Settings| {
                members(s, elsewhere);
                s.peer.cluster_key = Some("cluster.key".into());
            };
            assert_eq!(refused(with_key), [""; 0]);
        }
        let open = |s: &mut Settings| {
            members(s, "1@a.internal:8848");
            s.access.mode = Some(AccessMode::Open);
        };
        assert_eq!(refused(open), [""; 0]);
        let here = "1@127.0.0.1:8848,2@localhost:8858,3@[::1]:8868";
        assert_eq!(refused(|s| members(s, here)), [""; 0]);
    }

    #[test]
    fn the_error_says_how_to_join_members_that_have_no_key() {
        let mut settings = Settings::default();
        members(&mut settings, "1@10.0.0.1:8848,2@10.0.0.2:8848,3@10.0.0.3:8848");
        let (_, advice) = settings.check().remove(0);
        for flag in ["--set peer.plaintext_too=true", "--set access.mode=observe"] {
            assert!(advice.contains(flag), "{advice}");
        }
    }

    #[test]
    fn without_authentication_the_port_for_members_is_on_loopback() {
        let mut settings = Settings {
            listen: "0.0.0.0:8848".parse().unwrap(),
            ..Settings::default()
        };
        assert_eq!(settings.peer_listen().to_string(), "127.0.0.1:9849");
        settings.peer.cluster_key = Some("cluster.key".into());
        assert_eq!(settings.peer_listen().to_string(), "0.0.0.0:9849");
        assert_eq!(refused(|s| s.peer_listen = "0.0.0.0:1".parse().ok()), ["peer_listen"]);
    }

    #[test]
    fn incomplete_and_duplicate_authentication_settings_are_refused() {
        assert_eq!(
            refused(|s| s.peer.certificate = Some("c".into())),
            ["peer.key", "peer.authority"]
        );
        assert_eq!(refused(|s| s.peer.plaintext_too = true), ["peer.plaintext_too"]);
        let both = |s: &mut Settings| {
            s.peer.cluster_key = Some("k".into());
            s.peer.key = Some("k".into());
        };
        assert_eq!(refused(both), ["peer.cluster_key"]);
    }
}
