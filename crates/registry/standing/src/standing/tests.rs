use super::*;
use crate::facts::{Defect, Warning};

type Change = fn(&mut Facts);

const LOADS: Change = |facts| facts.has_started = false;
const STOPS: Change = |facts| facts.is_stopping = true;
const AWAITS: Change = |facts| facts.awaits_majority = true;
const DEFECT: Change = |facts| facts.defects.push(Defect::Disputed);
const REMOVED: Change = |facts| facts.defects.push(Defect::Removed);
const EMPTY: Change = |facts| facts.awaits_restore = true;
const WARNING: Change = |facts| facts.warnings.push(Warning::NoLeader);
const FADING: Change = |facts| facts.contact = Contact::Fading;
const LOST: Change = |facts| facts.contact = Contact::Lost;
const CUT_OFF: Change = |facts| facts.contact = Contact::CutOff;
const OUT_OF_STEP: Change = |facts| facts.progress = Progress::OutOfStep;
const BEHIND: Change = |facts| facts.progress = Progress::Behind;
const RETURNING: Change = |facts| facts.progress = Progress::Returning;

fn healthy_but(changes: &[Change]) -> Facts {
    let mut facts = Facts {
        has_started: true,
        contact: Contact::Fresh,
        progress: Progress::InStep,
        ..Facts::before_stores()
    };
    for change in changes {
        change(&mut facts);
    }
    facts
}

#[test]
fn the_gravest_fact_decides_the_standing() {
    let rows: &[(&[Change], Standing)] = &[
        (&[], Standing::Serving),
        (&[WARNING], Standing::Serving),
        (&[FADING], Standing::Serving),
        (&[LOST], Standing::Unconfirmed),
        (&[OUT_OF_STEP], Standing::Unconfirmed),
        (&[CUT_OFF], Standing::CutOff),
        (&[CUT_OFF, OUT_OF_STEP], Standing::CutOff),
        (&[AWAITS, LOST], Standing::Rejoining),
        (&[AWAITS, CUT_OFF], Standing::Rejoining),
        (&[AWAITS, CUT_OFF, STOPS], Standing::Leaving),
        (&[STOPS], Standing::Leaving),
        (&[STOPS, CUT_OFF], Standing::Leaving),
        (&[BEHIND], Standing::Behind),
        (&[RETURNING], Standing::Behind),
        (&[BEHIND, LOST], Standing::Behind),
        (&[BEHIND, STOPS], Standing::Behind),
        (&[BEHIND, CUT_OFF], Standing::BehindAndCutOff),
        (&[DEFECT], Standing::Unfit),
        (&[DEFECT, CUT_OFF], Standing::Unfit),
        (&[DEFECT, STOPS], Standing::Unfit),
        (&[REMOVED], Standing::UnfitAndBehind),
        (&[DEFECT, BEHIND], Standing::UnfitAndBehind),
        (&[DEFECT, BEHIND, CUT_OFF], Standing::UnfitAndBehind),
        (&[EMPTY], Standing::AwaitingRestore),
        (&[EMPTY, DEFECT, CUT_OFF, STOPS], Standing::AwaitingRestore),
        (&[EMPTY, BEHIND], Standing::UnfitAndBehind),
        (&[LOADS], Standing::Starting),
        (&[LOADS, DEFECT, BEHIND, CUT_OFF, STOPS], Standing::Starting),
    ];
    for (changes, standing) in rows {
        let facts = healthy_but(changes);
        assert_eq!(Standing::of(&facts), *standing, "{facts:?}");
    }
}

#[test]
fn each_thing_is_done_in_exactly_these_standings() {
    use Standing::{
        AwaitingRestore, Behind, BehindAndCutOff, CutOff, Leaving, Rejoining, Serving, Starting, Unconfirmed, Unfit,
        UnfitAndBehind,
    };
    let all =
        |does: fn(Conduct) -> bool| -> Vec<_> { Standing::ALL.into_iter().filter(|it| does(it.conduct())).collect() };
    assert_eq!(all(|it| it.probes == Probes::Preferred), [Serving]);
    assert_eq!(all(Conduct::is_ready), [Serving, Unconfirmed, CutOff]);
    assert_eq!(all(Conduct::serves), [Serving, Unconfirmed, CutOff, Rejoining, Leaving]);
    assert_eq!(all(Conduct::serves_as_last_resort), [Unconfirmed, CutOff, Rejoining]);
    assert_eq!(all(|it| it.requests == Requests::Beats), [Behind, BehindAndCutOff]);
    let with_old_data = [Starting, Behind, BehindAndCutOff, UnfitAndBehind, AwaitingRestore];
    assert_eq!(all(|it| !it.authorizes), with_old_data);
    assert_eq!(all(|it| !it.pushes), with_old_data);
    assert_eq!(all(|it| it.grpc_clients == Clients::Invited), [CutOff, Rejoining]);
    assert_eq!(
        all(|it| it.grpc_clients == Clients::SentAway),
        [Behind, BehindAndCutOff]
    );
    assert_eq!(
        all(|it| it.grpc_clients == Clients::Evicted),
        [Unfit, UnfitAndBehind, AwaitingRestore]
    );
    assert_eq!(all(|it| it.grpc_clients == Clients::Drained), [Leaving]);
    assert_eq!(
        all(|it| it.invites_http_clients),
        [CutOff, Rejoining, BehindAndCutOff, Unfit, UnfitAndBehind]
    );
}

#[test]
fn a_node_that_is_not_ready_says_why_before_it_warns() {
    for change in [LOADS, STOPS, AWAITS, EMPTY, DEFECT, BEHIND, RETURNING] {
        let facts = healthy_but(&[WARNING, change]);
        assert!(!Standing::of(&facts).conduct().is_ready());
        assert_eq!(facts.reasons()[1..], [Warning::NoLeader.to_string()], "{facts:?}");
    }
}

#[test]
fn beats_are_sent_on_as_soon_as_the_majority_is_lost() {
    let sends_on = |standing: Standing, has_majority| standing.conduct().sends_beats_on(has_majority);
    assert!(!sends_on(Standing::Serving, true));
    assert!(!sends_on(Standing::Unconfirmed, true));
    assert!(sends_on(Standing::Unconfirmed, false));
    assert!(sends_on(Standing::Rejoining, true));
}
