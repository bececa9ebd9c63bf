use super::*;
use muster_runtime::Clock;
use muster_wire::grpc::ConnectionSetup;
use proptest::prelude::*;

const NAMING: &str = r#"{"clientVersion":"Nacos-Java-Client:v2.4.3","labels":{"module":"naming"}}"#;
const CONFIG: &str = r#"{"labels":{"module":"config"}}"#;

fn setup(json: &str) -> Setup {
    Setup::new(ConnectionSetup::decode(json.as_bytes()).unwrap(), "10.0.0.1")
}

fn start() -> Instant {
    Clock::system().now()
}

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

/// A node that has never paused.
fn node(clients: Clients, now: Instant) -> NodeFacts<'static> {
    NodeFacts {
        now,
        clients,
        move_timeout: MOVE_TIMEOUT,
        away_since: &|_| Duration::ZERO,
    }
}

impl Session {
    fn tick(&mut self, now: Instant) -> Action {
        self.check(&node(Clients::Kept, now))
    }
}

/// A connection whose naming stream was set up at `start`.
fn naming(start: Instant) -> (Session, StreamId) {
    let mut session = Session::new(start);
    let number = session.open_stream(start).unwrap();
    assert_eq!(session.set_up(number, setup(NAMING), start), SetupOutcome::Registered);
    (session, number)
}

#[test]
fn a_silent_client_is_probed_and_then_ended() {
    let start = start();
    let (mut session, _) = naming(start);
    assert_eq!(session.tick(start + seconds(6)), Action::Nothing);
    assert_eq!(session.tick(start + seconds(7)), Action::Probe);
    assert_eq!(session.tick(start + seconds(19)), Action::Nothing);
    assert_eq!(session.tick(start + seconds(20)), Action::Probe);
    for second in 21..25 {
        assert_eq!(session.tick(start + seconds(second)), Action::Nothing);
    }
    assert_eq!(session.tick(start + seconds(25)), Action::End(EndReason::Silent));
}

/// Hyperf sends a health check every 10 s, and throws an exception when it is probed.
#[test]
fn a_client_that_is_not_known_to_answer_is_left_alone_for_twenty_seconds() {
    let start = start();
    let mut session = Session::new(start);
    let stream = session.open_stream(start).unwrap();
    session.set_up(stream, setup(&NAMING.replace("Java", "Hyperf")), start);
    assert_eq!(session.suspect(start), None);
    assert_eq!(session.look(true), Action::Nothing);
    for second in 1..20 {
        assert_eq!(session.tick(start + seconds(second)), Action::Nothing);
        assert_eq!(session.answering_changed(true, start + seconds(second)), None);
    }
    assert_eq!(session.tick(start + seconds(20)), Action::Probe);
    for second in 21..25 {
        assert_eq!(session.tick(start + seconds(second)), Action::Nothing);
    }
    assert_eq!(session.tick(start + seconds(25)), Action::End(EndReason::Silent));
}

#[test]
fn a_pause_of_the_node_does_not_use_up_the_time_that_a_probed_client_has() {
    let start = start();
    let (mut session, _) = naming(start);
    assert_eq!(session.tick(start + seconds(20)), Action::Probe);
    // The node has missed its checks from the 21st second to the 60th.
    let after_pause = |second| NodeFacts {
        away_since: &|_| Duration::from_secs(39),
        ..node(Clients::Kept, start + seconds(second))
    };
    for second in 60..64 {
        assert_eq!(session.check(&after_pause(second)), Action::Nothing);
    }
    assert_eq!(session.check(&after_pause(64)), Action::End(EndReason::Silent));
}

#[test]
fn a_client_that_responds_stays_and_is_probed_again_only_after_further_silence() {
    let start = start();
    let (mut session, _) = naming(start);
    assert_eq!(session.tick(start + seconds(20)), Action::Probe);
    session.active(start + seconds(24));
    assert_eq!(session.tick(start + seconds(30)), Action::Nothing);
    assert_eq!(session.tick(start + seconds(31)), Action::Probe);
}

#[test]
fn a_client_counts_as_silent_three_seconds_after_its_first_probe_and_until_it_answers() {
    let start = start();
    let (mut session, _) = naming(start);
    // The check that sends the probe is late.
    for (second, changed) in [(9, None), (10, None), (11, None), (12, Some(false)), (13, None)] {
        let now = start + seconds(second);
        session.tick(now);
        assert_eq!(session.answering_changed(true, now), changed, "after {second} s");
        assert_eq!(session.is_unanswered(now), second > 9);
    }
    let now = start + seconds(14);
    session.active(now);
    assert_eq!(session.answering_changed(true, now), Some(true));
    assert_eq!(session.answering_changed(true, now), None);
}

#[test]
fn a_client_counts_as_silent_after_three_checks_in_a_row_with_a_silent_machine() {
    let (mut session, _) = naming(start());
    for (is_silent, action, changed) in [
        (true, Action::Probe, None),
        (true, Action::Nothing, None),
        (false, Action::Nothing, None),
        (true, Action::Probe, None),
        (true, Action::Nothing, None),
        (true, Action::Nothing, Some(false)),
        (true, Action::Nothing, None),
        (false, Action::Nothing, Some(true)),
    ] {
        assert_eq!(session.look(is_silent), action);
        assert_eq!(session.answering_changed(true, start()), changed);
    }
    for _ in 0..3 {
        session.look(true);
    }
    assert_eq!(session.answering_changed(true, start()), Some(false));
    session.active(start());
    assert_eq!(
        session.answering_changed(true, start()),
        Some(true),
        "a request shows that the client is alive"
    );
}

#[test]
fn a_node_that_may_not_mark_instances_marks_them_later_and_removes_marks_at_once() {
    let (mut session, _) = naming(start());
    for _ in 0..3 {
        session.look(true);
    }
    assert_eq!(session.answering_changed(false, start()), None);
    assert_eq!(session.answering_changed(true, start()), Some(false));
    session.look(false);
    assert_eq!(session.answering_changed(false, start()), Some(true));
}

#[test]
fn late_checks_never_end_a_client_that_was_not_probed() {
    let start = start();
    let (mut session, _) = naming(start);
    assert_eq!(session.tick(start + seconds(600)), Action::Probe);
    assert_eq!(session.tick(start + seconds(604)), Action::Nothing);
}

#[test]
fn a_connection_that_is_never_set_up_ends() {
    let start = start();
    let mut session = Session::new(start);
    assert_eq!(session.tick(start + seconds(29)), Action::Nothing);
    assert_eq!(session.tick(start + seconds(30)), Action::End(EndReason::Silent));
}

#[test]
fn a_stream_without_a_setup_is_overdue_after_ten_seconds() {
    let start = start();
    let (mut session, _) = naming(start);
    let second = session.open_stream(start + seconds(5)).unwrap();
    assert_eq!(session.overdue_setup(start + seconds(14)), None);
    assert_eq!(session.overdue_setup(start + seconds(15)), Some(second));
    session.set_up(second, setup(CONFIG), start + seconds(15));
    assert_eq!(session.overdue_setup(start + seconds(60)), None);
}

#[test]
fn only_the_first_setup_of_a_stream_counts() {
    let start = start();
    let (mut session, number) = naming(start);
    assert_eq!(session.set_up(number, setup(CONFIG), start), SetupOutcome::Already);
    assert!(session.is_naming());
    assert_eq!(session.close_stream(number, start), StreamEnd::Unregistered);
    assert_eq!(session.set_up(number, setup(NAMING), start), SetupOutcome::NoStream);
}

#[test]
fn the_end_of_a_stream_does_not_affect_other_streams() {
    let start = start();
    let (mut session, first) = naming(start);
    let second = session.open_stream(start).unwrap();
    session.set_up(second, setup(NAMING), start);
    let third = session.open_stream(start).unwrap();
    session.set_up(third, setup(CONFIG), start);
    assert_eq!(session.close_stream(first, start), StreamEnd::Same);
    assert!(session.is_naming());
    assert_eq!(session.close_stream(second, start), StreamEnd::NoNaming);
    assert!(!session.is_naming() && session.is_registered());
    assert_eq!(session.close_stream(third, start), StreamEnd::Unregistered);
    assert_eq!(session.close_stream(third, start), StreamEnd::Same);
}

#[test]
fn a_connection_ends_soon_after_its_last_stream_unless_another_is_set_up() {
    let start = start();
    let (mut session, number) = naming(start);
    session.close_stream(number, start + seconds(7));
    assert_eq!(session.tick(start + seconds(8)), Action::Nothing);
    session.active(start + seconds(8));
    assert_eq!(session.tick(start + seconds(9)), Action::End(EndReason::Closed));
    let next = session.open_stream(start + seconds(9)).unwrap();
    session.set_up(next, setup(NAMING), start + seconds(9));
    assert_eq!(session.tick(start + seconds(10)), Action::Nothing);
}

#[test]
fn the_number_of_streams_is_limited() {
    let start = start();
    let mut session = Session::new(start);
    let streams: Vec<_> = std::iter::from_fn(|| session.open_stream(start)).take(1_000).collect();
    assert_eq!(streams.len(), STREAMS_MAX);
    session.close_stream(streams[3], start);
    assert!(session.open_stream(start).is_some());
}

#[derive(Clone, Debug)]
enum Step {
    Open,
    SetUp(usize, bool),
    Close(usize),
    Active,
    Wait(u64),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        Just(Step::Open),
        (0_usize..6, any::<bool>()).prop_map(|(stream, naming)| Step::SetUp(stream, naming)),
        (0_usize..6).prop_map(Step::Close),
        Just(Step::Active),
        (1_u64..12_000).prop_map(Step::Wait),
    ];
    proptest::collection::vec(step, 0..80)
}

proptest! {
    /// With a check every second, a silent connection is closed within 27 s, and one that sends something every 19 s stays open.
    /// A connection is registered while one of its streams is set up.
    #[test]
    fn the_rules_hold_for_every_sequence_of_events(steps in steps()) {
        let mut now = start();
        let (mut session, mut active) = (Session::new(now), now);
        let mut open: Vec<(StreamId, Option<bool>)> = Vec::new();
        let mut streamless: Option<Instant> = None;
        let mut asked: Option<Instant> = None;
        for step in steps {
            match step {
                Step::Open => open.extend(session.open_stream(now).map(|number| (number, None))),
                Step::SetUp(index, is_naming) => {
                    let number = open.get(index).map_or(StreamId(0), |(number, _)| *number);
                    let done = session.set_up(number, setup(if is_naming { NAMING } else { CONFIG }), now);
                    match open.get_mut(index) {
                        None => prop_assert_eq!(done, SetupOutcome::NoStream),
                        Some((_, Some(_))) => prop_assert_eq!(done, SetupOutcome::Already),
                        Some((_, kind)) => {
                            *kind = Some(is_naming);
                            (active, streamless, asked) = (now, None, None);
                        }
                    }
                }
                Step::Close(index) if index < open.len() => {
                    let (number, kind) = open.remove(index);
                    session.close_stream(number, now);
                    if kind.is_some() && open.iter().all(|(_, kind)| kind.is_none()) {
                        (streamless, asked) = (Some(now), None);
                    }
                }
                Step::Close(_) => {}
                Step::Active => {
                    session.active(now);
                    (active, asked) = (now, None);
                }
                Step::Wait(millis) => {
                    let until = now + Duration::from_millis(millis);
                    while now < until {
                        now += Duration::from_millis(1_000).min(until - now);
                        match session.tick(now) {
                            Action::Redirect => prop_assert!(false, "the node is ready"),
                            Action::Nothing => {}
                            Action::Probe if now - active < SILENCE_MAX => {
                                prop_assert!(session.is_registered() && now - active >= QUIET_MAX);
                            }
                            Action::Probe => {
                                prop_assert!(session.is_registered() && asked.is_none() && now - active >= SILENCE_MAX);
                                asked = Some(now);
                            }
                            Action::End(reason) => {
                                let expected = match (session.is_registered(), streamless) {
                                    (true, _) => asked.is_some_and(|then| now - then >= PROBE_TIMEOUT),
                                    (false, Some(then)) => reason == EndReason::Closed && now - then >= STREAMLESS_MAX,
                                    (false, None) => now - active >= UNREGISTERED_MAX,
                                };
                                prop_assert!(expected, "ended for {:?} without cause", reason);
                                return Ok(());
                            }
                        }
                        prop_assert!(!session.is_registered() || now - active <= Duration::from_secs(27));
                    }
                }
            }
            prop_assert_eq!(session.is_registered(), open.iter().any(|(_, kind)| kind.is_some()));
            prop_assert_eq!(session.is_naming(), open.iter().any(|(_, kind)| *kind == Some(true)));
        }
    }
}

#[test]
fn the_end_of_naming_is_reported_once_when_another_module_follows() {
    let start = start();
    let (mut session, first) = naming(start);
    assert_eq!(session.close_stream(first, start), StreamEnd::Unregistered);
    let config = session.open_stream(start).unwrap();
    assert_eq!(session.set_up(config, setup(CONFIG), start), SetupOutcome::NoNaming);
    let further = session.open_stream(start).unwrap();
    assert_eq!(session.set_up(further, setup(CONFIG), start), SetupOutcome::Registered);
    let (mut session, first) = naming(start);
    session.close_stream(first, start);
    let second = session.open_stream(start).unwrap();
    assert_eq!(
        session.set_up(second, setup(NAMING), start),
        SetupOutcome::Registered,
        "it went on"
    );
}

#[test]
fn instances_of_clients_closed_by_the_node_stay_listed_and_others_do_not() {
    for reason in [EndReason::Reset, EndReason::Blocked, EndReason::Refused] {
        assert_eq!(reason.ending(), Ending::Evicted);
    }
    assert_eq!(EndReason::Closed.ending(), Ending::Closed);
    assert_eq!(EndReason::Silent.ending(), Ending::Silent);
}

const MOVE_TIMEOUT: Duration = Duration::from_secs(10);

#[test]
fn a_client_is_redirected_once_and_has_time_to_leave() {
    let start = start();
    let (mut session, _) = naming(start);
    let mut check = |clients, after| {
        session.refused(start + seconds(after));
        session.check(&node(clients, start + seconds(after)))
    };
    assert_eq!(check(Clients::Evicted, 0), Action::Redirect);
    assert_eq!(check(Clients::Evicted, 9), Action::Nothing);
    assert_eq!(check(Clients::Evicted, 10), Action::End(EndReason::Reset));
    assert_eq!(check(Clients::Kept, 11), Action::Nothing);
    assert_eq!(check(Clients::Evicted, 21), Action::Redirect);
}

#[test]
fn a_node_that_is_behind_keeps_a_client_for_as_long_as_it_lives() {
    let start = start();
    let (mut session, _) = naming(start);
    let check = |session: &mut Session, after| session.check(&node(Clients::SentAway, start + seconds(after)));
    assert_eq!(check(&mut session, 0), Action::Redirect);
    for after in (5..=600).step_by(5) {
        session.refused(start + seconds(after));
        assert_eq!(check(&mut session, after), Action::Nothing);
    }
    assert_eq!(check(&mut session, 620), Action::Probe);
    for after in 621..625 {
        assert_eq!(check(&mut session, after), Action::Nothing);
    }
    assert_eq!(check(&mut session, 625), Action::End(EndReason::Silent));
}

#[test]
fn a_client_may_still_be_moving_for_a_while_after_its_node_is_ready_again() {
    let start = start();
    let (mut session, _) = naming(start);
    assert!(!session.departure.is_sent_away(start, MOVE_TIMEOUT));
    session.check(&node(Clients::SentAway, start));
    session.check(&node(Clients::Kept, start + seconds(1)));
    assert!(session.departure.is_sent_away(start + seconds(10), MOVE_TIMEOUT));
    assert!(!session.departure.is_sent_away(start + seconds(11), MOVE_TIMEOUT));
}

#[test]
fn a_client_is_dismissed_once_and_only_when_it_can_hear_it() {
    let start = start();
    assert_eq!(Session::new(start).dismiss(start), Action::Nothing);
    let (mut session, _) = naming(start);
    assert_eq!(session.dismiss(start), Action::Redirect);
    assert_eq!(session.dismiss(start), Action::Nothing);
}

#[test]
fn a_suspected_client_is_probed_once_and_has_the_same_time_as_a_silent_one() {
    let start = start();
    let (mut session, _) = naming(start);
    assert_eq!(session.suspect(start), Some(Action::Probe));
    assert_eq!(session.suspect(start + seconds(1)), Some(Action::Nothing));
    for second in 1..5 {
        assert_eq!(session.tick(start + seconds(second)), Action::Nothing);
    }
    assert_eq!(session.tick(start + seconds(5)), Action::End(EndReason::Silent));
    session.active(start + seconds(5));
    assert_eq!(session.tick(start + seconds(6)), Action::Nothing);
    assert_eq!(Session::new(start).suspect(start), Some(Action::Nothing));
}

#[test]
fn an_http_client_keeps_its_connection_between_beats_without_registering() {
    let start = start();
    let mut session = Session::new(start);
    let at = |seconds| start + Duration::from_secs(seconds);
    session.serves_http(at(20));
    assert_eq!(session.tick(at(94)), Action::Nothing);
    assert_eq!(session.tick(at(95)), Action::End(EndReason::Closed));
}
