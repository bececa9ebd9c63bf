//! Decides how a member starts, from what it finds in its folder and in its settings.

/// What a member finds.
pub(crate) struct Found {
    pub(crate) local: u64,
    /// The log has never held an entry or a vote.
    pub(crate) is_empty: bool,
    /// The voters that the log names at its end.
    pub(crate) voters: Vec<u64>,
    pub(crate) last_leader: Option<u64>,
    /// See [`Identity::gets_data`](muster_storage::Identity::gets_data).
    pub(crate) gets_data: bool,
    /// The log has certainly lost its end.
    pub(crate) is_log_short: bool,
    /// See [`Identity::note_growth`](muster_storage::Identity::note_growth).
    pub(crate) has_grown: bool,
    /// The settings name other members.
    pub(crate) has_peers: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum StartMode {
    /// Found a cluster, or ask one for admission (`bootstrap.rs`).
    Join,
    /// Get the log from the leader before trusting the own membership.
    CatchUp,
    /// Lead at once, as the only voter.
    Lead,
    /// Take part as an ordinary member.
    Follow,
}

impl Found {
    fn is_only_voter(&self) -> bool {
        self.voters == [self.local]
    }

    /// Whether the log names no other voter, although its lost end may have added some.
    fn may_have_lost_voters(&self) -> bool {
        if !self.is_log_short {
            return false;
        }
        match self.voters[..] {
            [] => self.has_grown,
            // A data folder from before 0.3.0 does not note the growth, so the settings count too.
            [only] if only == self.local => self.has_grown || self.has_peers,
            _ => false,
        }
    }
}

impl StartMode {
    /// Invariant: a member leads at once only if the group certainly has no other voter. Otherwise there could be two leaders.
    pub(crate) fn of(found: &Found) -> Self {
        if found.is_empty {
            return Self::Join;
        }
        if found.may_have_lost_voters() {
            return Self::CatchUp;
        }
        let has_followed_another = found.last_leader.is_some_and(|leader| leader != found.local);
        match (found.is_only_voter(), found.gets_data) {
            // Also if another member was the last leader: a leader can take itself out of the group.
            (true, false) => Self::Lead,
            // Its log is still arriving, and may end at an old membership.
            (true, true) if has_followed_another => Self::CatchUp,
            // It has led since, so its membership is the newest.
            (true, true) => Self::Lead,
            (false, true) => Self::CatchUp,
            (false, false) => Self::Follow,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The mode of member 1, whose log names `voters`.
    fn mode(voters: &[u64], change: fn(&mut Found)) -> StartMode {
        let mut found = Found {
            local: 1,
            is_empty: false,
            voters: voters.to_vec(),
            last_leader: Some(2),
            gets_data: false,
            is_log_short: false,
            has_grown: false,
            has_peers: false,
        };
        change(&mut found);
        StartMode::of(&found)
    }

    #[test]
    fn only_a_member_that_can_trust_its_log_to_name_no_other_voter_leads_at_once() {
        assert_eq!(mode(&[], |it| it.is_empty = true), StartMode::Join);
        assert_eq!(mode(&[1, 2, 3], |_| {}), StartMode::Follow);
        assert_eq!(mode(&[1, 2, 3], |it| it.gets_data = true), StartMode::CatchUp);
        assert_eq!(
            mode(&[1, 2], |it| (it.is_log_short, it.has_grown) = (true, true)),
            StartMode::Follow
        );
        assert_eq!(mode(&[1], |_| {}), StartMode::Lead);
        assert_eq!(mode(&[1], |it| it.is_log_short = true), StartMode::Lead);
        assert_eq!(
            mode(&[1], |it| (it.gets_data, it.last_leader) = (true, Some(1))),
            StartMode::Lead
        );
        assert_eq!(mode(&[1], |it| it.gets_data = true), StartMode::CatchUp);
        assert_eq!(
            mode(&[1], |it| (it.is_log_short, it.has_peers) = (true, true)),
            StartMode::CatchUp
        );
        assert_eq!(
            mode(&[], |it| (it.is_log_short, it.has_grown) = (true, true)),
            StartMode::CatchUp
        );
    }
}
