//! Notices that this node is in the wrong place, or that another node is.
//!
//! A member that starts with an empty folder and without the list of founders founds a cluster of its own. The transport refuses the
//! calls of its old cluster, but the clients of that cluster still come, and would get empty lists.

use crate::fault::{Fault, LinkFault};
use crate::status::Status;
use muster_model::MemberId;
use muster_transport::{Error, Gate};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Members probe each other at least every 2 s. This also outlasts a quick restart of the caller.
const PROBE_KEPT: Duration = Duration::from_secs(10);
/// How long a refused second process is reported. It makes no further calls, so nothing shows whether it still runs.
const DUPLICATE_KEPT: Duration = Duration::from_secs(600);
/// Limit on the address that such a process tells: a host name and a port.
const ADDRESS_CHARS_MAX: usize = 260;

#[derive(Default)]
pub(crate) struct Strays {
    /// The last probe of another cluster, while this member is the only voter of its own.
    pub(crate) foreign_probe: Option<(MemberId, Instant)>,
    /// The address of the process that runs as this member.
    pub(crate) original: Option<String>,
    /// Whether this cluster has ever had a second voter. Its only voter is then no stray, also if a removed node still probes it.
    pub(crate) has_grown: bool,
    /// Whether no member has answered the last claim.
    pub(crate) is_unclaimed: bool,
    /// Why the last probe of each member was refused.
    refusals: BTreeMap<MemberId, String>,
    /// The last second process that this member has refused, and when.
    duplicate: Option<(Fault, Instant)>,
}

/// Whether the member has left the address at which it ran when a second process was refused. That process may be the member now.
fn has_moved(duplicate: &Fault, status: &Status) -> bool {
    let Fault::RefusedDuplicate { member, original, .. } = duplicate else {
        return false;
    };
    let mut members = status.members.iter().map(|known| &known.member);
    members.any(|known| known.id == *member && known.peer_address != *original)
}

impl Strays {
    /// Looks whether another cluster has probed this member.
    pub(crate) fn look(&mut self, gate: &Gate, status: &Status, now: Instant) {
        self.has_grown |= status.initialized && status.members.iter().filter(|known| known.voter).count() > 1;
        let is_alone = status.initialized && !self.has_grown;
        let probe = gate.take_foreign_caller().map(|caller| (caller, now));
        self.foreign_probe = probe
            .or(self.foreign_probe)
            .filter(|(_, at)| is_alone && now < *at + PROBE_KEPT);
        self.duplicate
            .take_if(|(fault, at)| now >= *at + DUPLICATE_KEPT || has_moved(fault, status));
    }

    /// Records that a process at `address` has asked for the place of `member`, which runs at `original`.
    pub(crate) fn refused_duplicate(&mut self, member: MemberId, address: &str, original: &str, now: Instant) {
        let fault = Fault::RefusedDuplicate {
            member,
            address: address.chars().take(ADDRESS_CHARS_MAX).collect(),
            original: original.to_owned(),
        };
        self.duplicate = Some((fault, now));
    }

    pub(crate) fn duplicate(&self) -> Option<Fault> {
        self.duplicate.clone().map(|(fault, _)| fault)
    }

    /// Records the outcome of a probe.
    pub(crate) fn probed(&mut self, member: MemberId, error: Option<&Error>) {
        match error {
            Some(Error::WrongPeer(reason) | Error::Forbidden { reason, .. }) => {
                self.refusals.insert(member, reason.clone())
            }
            _ => self.refusals.remove(&member),
        };
    }

    /// Returns why this member must not serve.
    pub(crate) fn fault(&self) -> Option<Fault> {
        let duplicate = self.original.clone().map(|address| Fault::Duplicate { address });
        duplicate.or(self.foreign_probe.map(|(member, _)| Fault::SecondCluster { member }))
    }

    /// Blames the network for the `fault` of a link only if no other cause is known.
    pub(crate) fn link_fault(&self, member: MemberId, address: String, fault: LinkFault) -> Option<Fault> {
        match self.refusals.get(&member).cloned() {
            _ if self.original.is_some() => None,
            Some(reason) => Some(Fault::Refused {
                member,
                address,
                reason,
            }),
            None => Some(Fault::Link { member, address, fault }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::RaftMember;
    use muster_model::Member;
    use muster_runtime::Clock;

    #[test]
    fn a_refused_second_process_is_forgotten_when_the_member_has_moved() {
        let with_member_at = |address: &str| Status {
            members: vec![RaftMember {
                member: Member {
                    id: MemberId(2),
                    client_address: String::new(),
                    peer_address: address.to_owned(),
                },
                voter: true,
                matched_index: None,
            }],
            ..Status::new(&crate::types::Metrics::new_initial(1), None, None)
        };
        let (mut strays, now) = (Strays::default(), Clock::system().now());
        strays.refused_duplicate(MemberId(2), "new:1", "old:1", now);
        strays.look(&Gate::default(), &with_member_at("old:1"), now);
        assert!(strays.duplicate().is_some());
        strays.look(&Gate::default(), &with_member_at("new:1"), now);
        assert_eq!(strays.duplicate(), None);
    }
}
