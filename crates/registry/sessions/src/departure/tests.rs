use super::*;
use muster_runtime::Clock;

const JAVA: Moves = Moves::OncePerSignal;
const SDK: Moves = Moves::WhenAsked;
const GO: Moves = Moves::AfterFailedCheck;
const PYTHON: Moves = Moves::AfterFailedIdleCheck;
const MOVE_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the instants at so many milliseconds after a start.
fn clock() -> impl Fn(u64) -> Instant {
    let start = Clock::system().now();
    move |ms| start + Duration::from_millis(ms)
}

/// Each returns whether the client has got a signal.
type Event = fn(&mut Departure, Instant) -> bool;

const REASONS: [(&str, Event); 4] = [
    ("stop", |departure, now| departure.dismiss(JAVA, now)),
    ("invitation", |departure, now| departure.invite(JAVA, |_| false, now)),
    ("behind", |departure, now| {
        departure.follow(Clients::SentAway, JAVA, now, MOVE_TIMEOUT) == Step::Ask
    }),
    ("check at an unready node", |departure, now| {
        departure.fails_check(JAVA, false, now)
    }),
];

#[test]
fn java_gets_one_signal_for_any_two_reasons_that_meet() {
    let at = clock();
    for (first_name, first) in REASONS {
        for (second_name, second) in REASONS {
            if first_name == second_name && first_name.starts_with("check") {
                // Java sends no further check after one that has failed.
                continue;
            }
            let mut departure = Departure::default();
            assert!(first(&mut departure, at(0)), "{first_name}");
            assert!(!second(&mut departure, at(600)), "{second_name} after {first_name}");
        }
    }
}

#[test]
fn java_that_has_ignored_its_dismissal_fails_its_next_check() {
    let (at, mut departure) = (clock(), Departure::default());
    assert!(departure.dismiss(JAVA, at(0)));
    assert!(!departure.fails_check(JAVA, true, at(2_999)), "it crosses the request");
    assert!(departure.fails_check(JAVA, true, at(5_000)));
}

#[test]
fn the_sdk_is_reminded_by_every_check_because_it_gives_up_a_move() {
    let (at, mut departure) = (clock(), Departure::default());
    assert!(departure.dismiss(SDK, at(0)));
    assert!(departure.fails_check(SDK, true, at(1)) && departure.fails_check(SDK, true, at(5_000)));
}

#[test]
fn an_invitation_fails_one_check_of_the_libraries_that_need_it() {
    let at = clock();
    for (moves, needs_it) in [
        (JAVA, false),
        (SDK, false),
        (GO, true),
        (PYTHON, true),
        (Moves::Unknown, true),
    ] {
        let mut departure = Departure::default();
        assert!(departure.invite(moves, |_| false, at(0)));
        assert_eq!(departure.fails_check(moves, true, at(4_000)), needs_it, "{moves:?}");
        assert!(!departure.fails_check(moves, true, at(9_000)), "{moves:?}");
        assert!(departure.is_sent_away(at(60_000), MOVE_TIMEOUT), "{moves:?}");
    }
}

#[test]
fn only_a_python_client_that_is_too_busy_for_checks_gets_a_refusal_and_only_one() {
    let at = clock();
    for moves in [JAVA, SDK, GO, PYTHON, Moves::Unknown] {
        let mut departure = Departure::default();
        assert!(departure.dismiss(moves, at(0)));
        assert!(!departure.fails_request(moves, at(5_999)));
        assert_eq!(departure.fails_request(moves, at(6_000)), moves == PYTHON);
        assert!(!departure.fails_request(moves, at(6_001)));
    }
}

#[test]
fn a_busy_python_client_that_may_stay_loses_no_call_and_its_invitation_lapses() {
    let (at, mut departure) = (clock(), Departure::default());
    assert!(departure.invite(PYTHON, |_| false, at(0)));
    assert!(!departure.fails_request(PYTHON, at(6_000)));
    assert!(!departure.fails_check(PYTHON, true, at(20_000)));
}

#[test]
fn only_java_may_forget_and_only_while_it_follows_a_request() {
    let at = clock();
    for moves in [JAVA, SDK, GO, PYTHON] {
        let mut departure = Departure::default();
        assert!(!departure.may_forget(moves, at(0)));
        departure.invite(moves, |_| false, at(0));
        assert_eq!(departure.may_forget(moves, at(19_999)), moves == JAVA);
        assert!(!departure.may_forget(moves, at(20_000)));
    }
    let mut departure = Departure::default();
    departure.invite(JAVA, |_| false, at(0));
    departure.fails_check(JAVA, true, at(500));
    assert!(departure.may_forget(JAVA, at(501)), "the check has crossed the request");
    departure.fails_check(JAVA, true, at(5_500));
    assert!(!departure.may_forget(JAVA, at(5_501)), "it stays");
}
