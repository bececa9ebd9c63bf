//! Decides which calls pass between two nodes, by the clusters that they belong to (docs/adr/032-cluster-id.md), and by their releases.

use crate::{Error, Route};
use muster_model::{MemberId, Release};
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// The cluster that a node belongs to. Each call carries that of its caller.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Affiliation {
    /// No cluster has admitted the node yet. It takes part only in [`Route::RaftForward`], on which it asks to be admitted.
    Pending,
    /// A cluster without an id: one below feature level 5.
    #[default]
    Unnamed,
    Named {
        id: u64,
        /// Whether all members are known to have the id. Until then, a node without an id can be a member.
        is_strict: bool,
    },
    /// Another process runs as this member. The node makes no calls and answers none.
    Withdrawn,
}

impl Affiliation {
    pub fn id(self) -> Option<u64> {
        match self {
            Self::Named { id, .. } => Some(id),
            _ => None,
        }
    }

    pub fn is_strict(self) -> bool {
        matches!(self, Self::Named { is_strict: true, .. })
    }

    /// Whether two nodes certainly belong to different clusters.
    fn excludes(self, other: Self) -> bool {
        match (self, other) {
            (Self::Named { id, .. }, Self::Named { id: other, .. }) => id != other,
            (Self::Unnamed, named) | (named, Self::Unnamed) => named.is_strict(),
            _ => false,
        }
    }
}

/// The check that each [`Transport`](crate::Transport) makes for every call. Consensus sets the affiliation, and the pings of
/// `membership` tell the releases.
#[derive(Default)]
pub struct Gate {
    own: Mutex<Affiliation>,
    foreign_caller: Mutex<Option<MemberId>>,
    /// The members that run a release that is too old.
    too_old: Mutex<BTreeMap<MemberId, Release>>,
}

impl Gate {
    pub fn affiliation(&self) -> Affiliation {
        *self.own.lock()
    }

    /// Has no effect on a node that has withdrawn.
    pub fn set(&self, affiliation: Affiliation) {
        let mut own = self.own.lock();
        if *own != Affiliation::Withdrawn {
            *own = affiliation;
        }
    }

    /// Returns the last member of another cluster that has probed this node as one of its own members, and forgets it.
    pub fn take_foreign_caller(&self) -> Option<MemberId> {
        self.foreign_caller.lock().take()
    }

    /// Records the release that `member` runs, or that it is not known any more. Returns whether that changes a refusal.
    pub fn note_release(&self, member: MemberId, release: Option<Release>) -> bool {
        let mut too_old = self.too_old.lock();
        match release.filter(|release| release.is_too_old()) {
            Some(release) => too_old.insert(member, release) != Some(release),
            None => too_old.remove(&member).is_some(),
        }
    }

    /// Forgets the releases of all but these members. A node that was removed gets no pings, and may come back upgraded.
    pub fn keep_releases_of(&self, members: &[MemberId]) {
        self.too_old.lock().retain(|member, _| members.contains(member));
    }

    /// Returns why this node exchanges nothing but pings with `member`, if it runs a release that is too old.
    pub fn refusal_of_release(&self, member: MemberId) -> Option<String> {
        let (theirs, previous) = (*self.too_old.lock().get(&member)?, Release::PREVIOUS);
        Some(format!(
            "member {member} runs muster {theirs}, but a node of {} works only with nodes of {previous} or later: upgrade that member. If most members \
             are that old, stop all nodes, replace the binary on each, and start them",
            env!("CARGO_PKG_VERSION")
        ))
    }

    /// Pings pass, because they show when the member is upgraded.
    fn check_release(&self, member: MemberId, route: Route) -> Result<(), Error> {
        match self.refusal_of_release(member) {
            Some(reason) if route != Route::MembershipPing => Err(Error::Forbidden { member, reason }),
            _ => Ok(()),
        }
    }

    /// Returns the affiliation that a call to member `to` carries.
    ///
    /// # Errors
    /// This node must not make the call.
    pub fn check_outgoing(&self, to: MemberId, route: Route) -> Result<Affiliation, Error> {
        self.check_release(to, route)?;
        // The error of a ping tells an operator why a node cannot join.
        let is_for_all = matches!(route, Route::RaftForward | Route::MembershipPing);
        match self.affiliation() {
            Affiliation::Pending if is_for_all => Ok(Affiliation::Pending),
            Affiliation::Pending | Affiliation::Withdrawn => Err(Error::Unreachable {
                member: to,
                reason: "this node takes part in no cluster".into(),
            }),
            own => Ok(own),
        }
    }

    /// Checks a call of member `from` to member `to`, which this node has received.
    ///
    /// # Errors
    /// [`Error::WrongPeer`] for another cluster, [`Error::Forbidden`] for a release that is too old, and
    /// [`Error::NotReady`] or [`Error::Failed`] if one end is not admitted yet.
    pub fn check_incoming(&self, from: MemberId, caller: Affiliation, to: MemberId, route: Route) -> Result<(), Error> {
        let own = self.affiliation();
        if own.excludes(caller) {
            if route == Route::RaftProbe {
                *self.foreign_caller.lock() = Some(from);
            }
            return Err(Error::WrongPeer(match (own.id(), caller.id()) {
                (Some(own), Some(theirs)) => format!("it belongs to cluster {own:016x}, not to {theirs:016x}"),
                (None, _) => "it belongs to another cluster, or its data folder is older than the cluster's id".into(),
                (_, None) => "it belongs to another cluster, or the caller is older than the cluster's id".into(),
            }));
        }
        self.check_release(from, route)?;
        match (own, caller) {
            (Affiliation::Withdrawn, _) => Err(Error::WrongPeer(
                "it is a second process of a member, or runs on a data folder that was replaced: its log says which"
                    .into(),
            )),
            _ if route == Route::RaftForward => Ok(()),
            (Affiliation::Pending, _) => Err(Error::NotReady(to)),
            (_, Affiliation::Pending) => Err(Error::Failed {
                member: to,
                text: "it has not admitted this node yet".into(),
            }),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Affiliation::{Named, Pending, Unnamed, Withdrawn};
    use super::*;

    #[test]
    fn a_member_that_is_too_old_exchanges_only_pings_until_it_is_upgraded() {
        let (gate, own, old) = (Gate::default(), MemberId(1), MemberId(2));
        let passing = |member| {
            let sent = Route::ALL.map(|route| gate.check_outgoing(member, route).is_ok());
            let taken = Route::ALL.map(|route| gate.check_incoming(member, Unnamed, own, route).is_ok());
            assert_eq!(sent, taken);
            let routes = Route::ALL.into_iter().zip(sent);
            routes
                .filter_map(|(route, passes)| passes.then_some(route))
                .collect::<Vec<_>>()
        };
        gate.note_release(old, Release::of_version("0.6.0"));
        assert_eq!(passing(old), [Route::MembershipPing]);
        assert_eq!(passing(MemberId(3)), Route::ALL);
        gate.note_release(old, Some(Release::PREVIOUS));
        assert_eq!(passing(old), Route::ALL);
    }

    #[test]
    fn only_members_of_one_cluster_exchange_data_and_a_pending_node_only_asks() {
        let named = |id, is_strict| Named { id, is_strict };
        let passing = |caller, callee| {
            let (from, to) = (Gate::default(), Gate::default());
            from.set(caller);
            to.set(callee);
            let passes = |route: &Route| {
                let sent = from.check_outgoing(MemberId(2), *route);
                sent.and_then(|sent| to.check_incoming(MemberId(1), sent, MemberId(2), *route))
                    .is_ok()
            };
            Route::ALL.into_iter().filter(passes).collect::<Vec<_>>()
        };
        let (all, asking, none) = (&Route::ALL[..], &[Route::RaftForward][..], &[][..]);
        for (one, other, expected) in [
            (named(1, true), named(1, true), all),
            (named(1, true), named(1, false), all),
            (named(1, false), Unnamed, all),
            (Unnamed, Unnamed, all),
            (named(1, false), named(2, false), none),
            (named(1, true), Unnamed, none),
            (named(1, true), Withdrawn, none),
            (named(1, true), Pending, asking),
            (Unnamed, Pending, asking),
            (Pending, Pending, asking),
        ] {
            assert_eq!(passing(one, other), expected, "{one:?} calls {other:?}");
            assert_eq!(passing(other, one), expected, "{other:?} calls {one:?}");
        }
    }
}
