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

impl StartMode {
    pub(crate) fn of(found: &Found) -> Self {
        let seems_alone = found.voters == [found.local];
        let names_no_other = seems_alone || found.voters.is_empty();
        // The lost end of the log may have added other voters. Releases before 0.3.0 did not note that, so the settings count too.
        let may_have_grown =
            found.is_log_short && (names_no_other && found.has_grown || seems_alone && found.has_peers);
        // A member that gets its data may have an old membership, unless it has led since. All others are the only voter if their
        // log says so, even if another member was the last leader: a leader can take itself out of the group.
        let was_leader = found.last_leader.is_none_or(|leader| leader == found.local);
        if found.is_empty {
            Self::Join
        } else if seems_alone && !may_have_grown && (was_leader || !found.gets_data) {
            Self::Lead
        } else if found.gets_data || may_have_grown {
            Self::CatchUp
        } else {
            Self::Follow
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
