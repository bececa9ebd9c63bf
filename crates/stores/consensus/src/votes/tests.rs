use super::*;
use crate::types::vote;
use muster_storage::LogConfig;
use muster_storage::testing::FaultyDisk;

const MARKER: u64 = 77;

fn at(index: u64) -> Position {
    Position {
        term: 2,
        leader: 1,
        index,
    }
}

/// The end of a log with the voters 1, 2 and 3.
fn end(last: u64, required: Option<u64>) -> LogEnd {
    let id = |index| (&wire::log_id(at(index))).into();
    LogEnd {
        last: Some(id(last)),
        voters: vec![1, 2, 3],
        required: required.map(id),
    }
}

/// `answers` are the last indexes of the other members.
fn decide(lost: Option<u64>, asked: usize, answers: &[u64], has_waited: bool) -> Required {
    let survey = Survey {
        asked,
        answers: (2..).zip(answers.iter().map(|last| end(*last, None))).collect(),
        has_waited,
    };
    required(Doubt { lost: lost.map(at) }, &survey)
}

#[test]
fn when_all_voters_answer_the_longest_log_is_required_at_once() {
    for lost in [None, Some(5), Some(9)] {
        assert_eq!(decide(lost, 2, &[3, 7], false), Required::Entry(Some(at(7))));
    }
    assert_eq!(decide(Some(9), 0, &[], false), Required::Entry(None));
}

#[test]
fn only_the_voters_of_a_longer_log_count_as_later_ones() {
    let with_voter = |index| LogEnd {
        voters: vec![index],
        ..end(index, None)
    };
    let ends = [4, 5, 6].map(|index| (index, with_voter(index))).into();
    assert!(later_voters(&ends, Some(at(5))).eq([6]));
}

#[test]
fn a_torn_write_blocks_votes_only_until_the_wait_is_over() {
    assert_eq!(decide(None, 2, &[3], false), Required::Unknown);
    assert_eq!(decide(None, 2, &[3], true), Required::Entry(None));
}

#[test]
fn a_lost_entry_stays_required_while_a_voter_is_absent() {
    assert_eq!(decide(Some(9), 2, &[3], true), Required::Entry(Some(at(9))));
    assert_eq!(decide(Some(9), 4, &[3, 4], true), Required::Entry(Some(at(9))));
}

#[test]
fn writes_are_missing_only_if_their_lack_keeps_a_running_majority_from_an_election() {
    let found = |ends: &[(u64, LogEnd)]| missing(&ends.iter().cloned().collect()).map(|it| (it.requiring, it.absent));
    let lagging = || (2, end(5, Some(9)));
    assert_eq!(found(&[lagging(), (3, end(4, None))]), Some((vec![2], vec![1])));
    assert_eq!(found(&[lagging(), (3, end(7, None))]), Some((vec![2], vec![1])));
    assert_eq!(found(&[lagging(), (3, end(9, None))]), None, "member 3 has the entry");
    assert_eq!(found(&[lagging()]), None, "no majority runs");
    let all = |first| [(1, first), lagging(), (3, end(4, None))];
    assert_eq!(found(&all(end(4, None))), None, "members 1 and 3 are a majority");
    assert_eq!(found(&all(end(4, Some(8)))), Some((vec![1, 2], vec![])));
}

#[test]
fn a_starting_member_never_keeps_a_leadership_or_a_vote_below_its_state() {
    let stored = |term, leader, committed| muster_storage::Vote {
        term,
        leader,
        committed,
    };
    assert_eq!(corrected(stored(2, 3, true), 3, Some(at(5))), stored(2, 3, false));
    assert_eq!(corrected(stored(1, 2, true), 3, Some(at(5))), stored(2, 1, false));
    assert_eq!(corrected(stored(2, 1, true), 3, Some(at(5))), stored(2, 1, true));
}

fn guard_with_empty_log(disk: &FaultyDisk) -> VoteGuard {
    let log = RaftLog::open(LogConfig::new("/log".into()), Arc::new(disk.mount()), Box::new(drop));
    VoteGuard::new(Arc::new(log.unwrap()), 3, MARKER)
}

#[test]
fn a_stored_commit_refuses_shorter_logs_and_earlier_leaders_after_a_power_failure() {
    let disk = FaultyDisk::new(1);
    let before = guard_with_empty_log(&disk);
    before.log.store_lacked_commit(Some(at(9))).unwrap();
    disk.lose_power();
    let guard = guard_with_empty_log(&disk);
    let supports = |index| guard.check_candidate(Some(&wire::log_id(at(index))));
    assert_eq!((supports(8), supports(9)), (Err(Refusal::LacksCommitted), Ok(())));
    assert_eq!(guard.check_leader(&vote(1, 3, true)), Err(Refusal::EarlierLeader));
    assert_eq!(guard.check_leader(&vote(2, 1, true)), Ok(()));
    assert!(!guard.may_campaign_early(3));
}

#[test]
fn a_member_adopts_no_leadership_that_it_has_not_won() {
    let guard = guard_with_empty_log(&FaultyDisk::new(1));
    let saved = muster_storage::Vote {
        term: 4,
        leader: 3,
        committed: true,
    };
    guard.log.save_vote(saved, Box::new(drop)).unwrap();
    assert_eq!(guard.adoptable(vote(4, 3, true)), vote(4, 3, true));
    assert_eq!(guard.adoptable(vote(5, 3, true)), vote(5, 0, false));
    assert_eq!(guard.adoptable(vote(5, 2, true)), vote(5, 2, true));
}

#[test]
fn a_call_for_another_folder_is_refused() {
    let guard = guard_with_empty_log(&FaultyDisk::new(1));
    let answers = [0, MARKER, MARKER + 1].map(|marker| guard.check_folder(marker));
    assert_eq!(answers, [Ok(()), Ok(()), Err(Refusal::OtherFolder)]);
}

#[test]
fn only_a_later_leader_that_lacks_a_committed_entry_shows_a_loss() {
    let of_term = |term, index| Position { term, ..at(index) };
    for (term, index, is_lost) in [(3, 9, true), (3, 10, false), (1, 12, false)] {
        let guard = guard_with_empty_log(&FaultyDisk::new(1));
        guard.enter(Some(at(9)));
        guard.follow(&vote(term, 1, true), [of_term(term, index)].into_iter(), None);
        assert_eq!(guard.faults(false).count(), usize::from(is_lost), "{term} {index}");
    }
}
