use super::*;

fn received(session: u64, stamp_ms: u64, ports: &[u16]) -> Received {
    Received {
        list: ports.iter().map(|port| Endpoint::new("10.0.0.1", *port)).collect(),
        stamp_ms,
        session,
    }
}

fn ports(shown: &watch::Receiver<List>) -> Vec<u16> {
    shown.borrow().iter().map(|one| one.port).collect()
}

/// Subscriptions to one service whose first list was `first`.
fn subscribed(keeps_last: bool, first: Received) -> (Subscriptions, Service, watch::Receiver<List>, Instant) {
    let (mut all, service, now) = (Subscriptions::new(keeps_last), Service::new("s"), Instant::now());
    let (shown, mut outcome) = all.watch(&service);
    let request = all.next(now).unwrap();
    assert!(request.begins && outcome.try_recv().is_err());
    all.settle(request, Ok(first), now);
    assert!(outcome.try_recv().unwrap().is_ok());
    assert_eq!(all.next(now), None);
    (all, service, shown, now)
}

#[test]
fn one_request_serves_all_who_ask_for_the_same_service() {
    let (mut all, service, now) = (Subscriptions::default(), Service::new("s"), Instant::now());
    let (first, _outcome) = all.watch(&service);
    let request = all.next(now).unwrap();
    let (second, _outcome) = all.watch(&service);
    assert_eq!(all.next(now), None);
    all.settle(request, Ok(received(1, 5, &[80])), now);
    let (third, mut outcome) = all.watch(&service);
    assert!(outcome.try_recv().unwrap().is_ok());
    assert_eq!(all.next(now), None);
    assert_eq!([ports(&first), ports(&second), ports(&third)], [[80], [80], [80]]);
}

#[test]
fn an_older_list_of_the_same_server_is_ignored() {
    let (mut all, service, mut shown, now) = subscribed(false, received(1, 5, &[80]));
    all.receive(&service, received(1, 7, &[81]), false, now);
    all.receive(&service, received(1, 6, &[80]), false, now);
    assert_eq!(ports(&shown), [81]);
    shown.mark_unchanged();
    all.receive(&service, received(1, 8, &[81]), false, now);
    assert!(!shown.has_changed().unwrap(), "the same list is not a change");
}

#[test]
fn a_new_server_with_an_older_list_has_a_second_to_catch_up() {
    let (mut all, service, shown, now) = subscribed(false, received(1, 5, &[80, 81]));
    all.begin();
    let request = all.next(now).unwrap();
    all.settle(request, Ok(received(2, 3, &[80])), now);
    all.receive(&service, received(2, 3, &[80]), false, now);
    assert_eq!((ports(&shown), all.next(now)), (vec![80, 81], None));
    let now = now + CATCH_UP;
    let request = all.next(now).unwrap();
    all.settle(request, Ok(received(2, 3, &[80])), now);
    assert_eq!(
        ports(&shown),
        [80],
        "the clock of the new server is behind, but its list is correct"
    );
    all.receive(&service, received(2, 4, &[82]), false, now);
    assert_eq!(ports(&shown), [82]);
}

#[test]
fn an_empty_list_replaces_another_one_unless_the_last_one_is_kept() {
    for (keeps_last, expected) in [(false, vec![]), (true, vec![80])] {
        let (mut all, service, shown, now) = subscribed(keeps_last, received(1, 5, &[80]));
        all.receive(&service, received(1, 6, &[]), false, now);
        assert_eq!(ports(&shown), expected);
        all.receive(&service, received(1, 7, &[81]), false, now);
        assert_eq!(ports(&shown), [81]);
    }
}

#[test]
fn a_subscription_ends_a_minute_after_its_last_watcher() {
    let (mut all, service, shown, now) = subscribed(false, received(1, 5, &[80]));
    all.prune(now + IDLE);
    assert_eq!(all.next(now + IDLE), None);
    drop(shown);
    all.prune(now);
    assert_eq!((all.next(now), all.is_watched()), (None, false));
    let now = now + IDLE;
    all.prune(now);
    let request = all.next(now).unwrap();
    assert!(!request.begins);
    let (shown, _outcome) = all.watch(&service);
    all.settle(request, Ok(received(1, 6, &[])), now);
    assert!(all.next(now).unwrap().begins, "there is a watcher again");
    assert_eq!(ports(&shown), [80]);
}

#[test]
fn callers_that_have_given_up_leave_nothing_behind() {
    let (mut all, service) = (Subscriptions::default(), Service::new("s"));
    for _ in 0..1_000 {
        drop(all.watch(&service));
    }
    assert!(all.services[&service].waiting.len() < 10);
}

#[test]
fn the_newest_list_is_shown_and_stored_when_the_stored_ones_are_switched_off() {
    for (keeps_last, expected) in [(false, vec![]), (true, vec![70])] {
        let (mut all, service, shown, now) = subscribed(keeps_last, received(1, 5, &[80]));
        assert_eq!(all.take_changed().len(), 1);
        all.fail_over(true);
        all.restore(&service, &received(0, 0, &[70]).list);
        all.receive(&service, received(1, 6, &[]), false, now);
        assert_eq!(all.take_changed().len(), 0);
        all.fail_over(false);
        assert_eq!(ports(&shown), expected);
        assert_eq!(all.take_changed().len(), usize::from(!keeps_last));
    }
}

#[test]
fn a_stored_list_is_shown_until_a_server_answers_or_while_it_is_switched_on() {
    let (mut all, service, now) = (Subscriptions::default(), Service::new("s"), Instant::now());
    let (shown, mut outcome) = all.watch(&service);
    assert_eq!(all.lacking(), std::slice::from_ref(&service));
    all.restore(&service, &received(0, 0, &[70]).list);
    assert!(outcome.try_recv().unwrap().is_ok());
    assert_eq!((ports(&shown), all.lacking()), (vec![70], vec![]));
    all.receive(&service, received(1, 1, &[80]), false, now);
    all.restore(&service, &received(0, 0, &[70]).list);
    assert_eq!(ports(&shown), [80]);
    all.fail_over(true);
    all.restore(&service, &received(0, 0, &[70]).list);
    all.receive(&service, received(1, 2, &[81]), false, now);
    assert_eq!(ports(&shown), [70]);
    all.fail_over(false);
    assert_eq!(ports(&shown), [81]);
}

#[test]
fn calls_learn_why_the_first_list_does_not_come() {
    let refused = Failure::Refused {
        code: 403,
        message: "wrong password".to_owned(),
    };
    let refusal = |reason: &str| FirstList::Refused(reason.to_owned());
    for (failure, times, expected) in [
        (refused, 1, refusal("it answered 403: wrong password")),
        (
            Failure::Busy("too many logins".to_owned()),
            3,
            refusal("too many logins"),
        ),
        (Failure::NoAnswer("silence".to_owned()), 3, FirstList::Settled),
    ] {
        let (mut all, service, mut now) = (Subscriptions::default(), Service::new("s"), Instant::now());
        let _endpoints = all.for_calls(&service);
        let first = all.services[&service].first.subscribe();
        for _ in 0..times {
            assert_eq!(*first.borrow(), FirstList::Expected);
            let request = all.next(now).unwrap();
            all.settle(request, Err(failure.clone()), now);
            now += AFTER_REFUSAL;
        }
        all.expect_nothing();
        assert_eq!(*first.borrow(), expected);
        all.receive(&service, received(1, 1, &[]), true, now);
        assert_eq!(*first.borrow(), FirstList::Settled);
    }
}
