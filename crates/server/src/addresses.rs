//! Chooses between two addresses of a member.
//!
//! The address of a member is known from the settings of this node and from the Raft log. They can differ, and either
//! can be the old one. If one member moves, the settings of the others are old. If the whole cluster moves while it is
//! stopped, the log is old. So a node calls the address from the log first. While the member does not answer, it
//! alternates between the two.
//!
//! The address from the log wins as soon as the member answers there. What answers at the other one can be a retired machine with the same id.

use futures_util::future::join_all;
use muster_membership::View;
use muster_model::{Member, MemberId};
use muster_transport::Transport;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// The time after which the other address is tried: four pings.
const TRY_FOR: Duration = Duration::from_secs(2);
/// The timeout for a probe of the address that is not in use.
const PROBE_WITHIN: Duration = Duration::from_secs(1);

/// The addresses of the members.
pub(crate) struct AddressBook {
    local: Member,
    configured: BTreeMap<MemberId, Member>,
    /// The address in use for each member.
    choices: BTreeMap<MemberId, Choice>,
}

struct Choice {
    replicated: Member,
    /// Whether the address from the settings is in use.
    as_configured: bool,
    /// The last time when the member answered there, or the time of the choice.
    since: Instant,
}

/// Returns the members that answer at their address in `candidates`.
pub(crate) async fn answering(candidates: Vec<Member>, transport: &dyn Transport) -> Vec<MemberId> {
    let probe = async |member: Member| {
        let probed = transport.probe(member.id, member.peer_address, PROBE_WITHIN).await;
        probed.is_ok().then_some(member.id)
    };
    let probed = join_all(candidates.into_iter().map(probe)).await;
    probed.into_iter().flatten().collect()
}

impl AddressBook {
    /// Creates a book from the settings. `configured` contains `local`.
    pub(crate) fn new(local: Member, configured: Vec<Member>) -> Self {
        Self {
            local,
            configured: configured.into_iter().map(|member| (member.id, member)).collect(),
            choices: BTreeMap::new(),
        }
    }

    /// Returns the members of the group in the order of their ids, each with the address to use now.
    pub(crate) fn members(
        &mut self,
        replicated: &[Member],
        is_alive: impl Fn(MemberId) -> bool,
        now: Instant,
    ) -> Vec<Member> {
        self.choices
            .retain(|id, _| replicated.iter().any(|member| member.id == *id));
        let mut members: Vec<_> = replicated
            .iter()
            .map(|member| self.choose(member, is_alive(member.id), now))
            .collect();
        members.sort();
        members
    }

    /// Returns the members that are called at their configured address, each with its address from the log.
    pub(crate) fn passed_over(&self) -> Vec<Member> {
        let choices = self.choices.values().filter(|choice| choice.as_configured);
        choices.map(|choice| choice.replicated.clone()).collect()
    }

    /// Returns to the address from the log, at which `member` has answered.
    pub(crate) fn prefer_replicated(&mut self, member: MemberId) {
        self.choices.remove(&member);
    }

    fn choose(&mut self, replicated: &Member, is_alive: bool, now: Instant) -> Member {
        if replicated.id == self.local.id {
            return self.local.clone();
        }
        let choice = self.choices.entry(replicated.id).or_insert_with(|| Choice {
            replicated: replicated.clone(),
            as_configured: false,
            since: now,
        });
        if choice.replicated != *replicated {
            *choice = Choice {
                replicated: replicated.clone(),
                as_configured: false,
                since: now,
            };
        }
        let Some(configured) = self
            .configured
            .get(&replicated.id)
            .filter(|member| *member != replicated)
        else {
            return replicated.clone();
        };
        if is_alive {
            choice.since = now;
        } else if now.saturating_duration_since(choice.since) >= TRY_FOR {
            choice.as_configured = !choice.as_configured;
            choice.since = now;
        }
        if choice.as_configured {
            configured.clone()
        } else {
            replicated.clone()
        }
    }
}

/// Resolves the addresses of the other members that are ready. Clients of this node can connect there instead.
pub(crate) async fn ready_peers(view: &View) -> Vec<SocketAddr> {
    let others = view.members.iter().filter(|seen| seen.member.id != view.local);
    let ready = others.filter(|seen| seen.alive && seen.ready);
    let mut found = Vec::new();
    for address in ready.map(|seen| &seen.member.client_address) {
        found.extend(muster_net::connections::resolve(address).await);
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_membership::MemberView;

    fn member(id: u64, host: &str) -> Member {
        Member {
            id: MemberId(id),
            client_address: format!("{host}:8848"),
            peer_address: format!("{host}:9849"),
        }
    }

    fn start() -> Instant {
        muster_runtime::Clock::system().now()
    }

    fn host_of(members: &[Member], id: u64) -> &str {
        let found = members.iter().find(|member| member.id == MemberId(id)).unwrap();
        found.client_address.split(':').next().unwrap()
    }

    #[test]
    fn a_member_that_moved_at_run_time_is_called_at_its_replicated_address() {
        let mut book = AddressBook::new(member(1, "a"), vec![member(1, "a"), member(2, "old")]);
        let members = book.members(&[member(1, "a"), member(2, "new")], |_| true, start());
        assert_eq!(host_of(&members, 2), "new");
    }

    #[test]
    fn a_cluster_that_moved_as_a_whole_finds_itself_as_configured() {
        let mut book = AddressBook::new(member(1, "new1"), vec![member(1, "new1"), member(2, "new2")]);
        let replicated = [member(1, "old1"), member(2, "old2")];
        let begun = start();
        let members = book.members(&replicated, |_| false, begun);
        assert_eq!((host_of(&members, 1), host_of(&members, 2)), ("new1", "old2"));
        let members = book.members(&replicated, |_| false, begun + TRY_FOR);
        assert_eq!(host_of(&members, 2), "new2");
        // While the member answers, its address stays the same.
        let members = book.members(&replicated, |_| true, begun + 10 * TRY_FOR);
        assert_eq!(host_of(&members, 2), "new2");
    }

    #[test]
    fn addresses_take_turns_while_a_member_is_silent() {
        let mut book = AddressBook::new(member(1, "a"), vec![member(1, "a"), member(2, "x")]);
        let replicated = [member(1, "a"), member(2, "y")];
        let begun = start();
        let hosts: Vec<_> = (0..4)
            .map(|turn| host_of(&book.members(&replicated, |_| false, begun + turn * TRY_FOR), 2).to_owned())
            .collect();
        assert_eq!(hosts, ["y", "x", "y", "x"]);
    }

    #[test]
    fn the_replicated_address_wins_when_a_member_answers_at_both() {
        let mut book = AddressBook::new(member(1, "a"), vec![member(1, "a"), member(2, "retired")]);
        let (replicated, begun) = ([member(2, "successor")], start());
        book.members(&replicated, |_| false, begun);
        assert_eq!(book.passed_over(), []);
        let members = book.members(&replicated, |_| false, begun + TRY_FOR);
        assert_eq!(host_of(&members, 2), "retired");
        assert_eq!(book.passed_over(), replicated);
        book.prefer_replicated(MemberId(2));
        assert_eq!(book.members(&replicated, |_| true, begun + 2 * TRY_FOR), replicated);
    }

    #[test]
    fn a_new_replicated_address_is_called_at_once() {
        let mut book = AddressBook::new(member(1, "a"), vec![member(1, "a"), member(2, "x")]);
        let begun = start();
        book.members(&[member(2, "y")], |_| false, begun);
        book.members(&[member(2, "y")], |_| false, begun + TRY_FOR);
        let members = book.members(&[member(2, "z")], |_| false, begun + TRY_FOR);
        assert_eq!(host_of(&members, 2), "z");
    }

    #[test]
    fn a_removed_member_is_called_no_more() {
        let mut book = AddressBook::new(member(1, "a"), vec![member(1, "a"), member(2, "b")]);
        assert_eq!(book.members(&[member(1, "a")], |_| true, start()), [member(1, "a")]);
    }

    #[tokio::test]
    async fn clients_go_to_other_members_that_live_and_are_ready() {
        let seen = |id: u64, host: &str, alive, ready| MemberView {
            member: member(id, host),
            alive,
            ready,
            is_behind: false,
            last_seen: None,
            skew_ms: 0,
        };
        let view = View {
            local: MemberId(1),
            members: vec![
                seen(1, "10.0.0.1", true, true),
                seen(2, "10.0.0.2", true, true),
                seen(3, "10.0.0.3", true, false),
                seen(4, "10.0.0.4", false, true),
                seen(5, "10.0.0.5", true, true),
            ],
            belongs: true,
            quorum: true,
            epoch: 1,
            since: start(),
        };
        let hosts = ready_peers(&view).await;
        assert_eq!(hosts, ["10.0.0.2:8848", "10.0.0.5:8848"].map(|it| it.parse().unwrap()));
    }
}
