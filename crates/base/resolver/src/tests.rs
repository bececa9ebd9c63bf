use crate::testing::NameServer;
use crate::*;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;
use tokio::time::{Instant, advance};

#[cfg(target_os = "linux")]
mod connections;

const NAME: &str = "node.example";
const OLD: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
const NEW: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 2));

fn failures() -> [Cause; 2] {
    [Cause::NoSuchName, Cause::Failed("SERVFAIL".to_owned())]
}

fn causes(resolver: &Resolver) -> Vec<Cause> {
    resolver.troubles().into_iter().map(|trouble| trouble.cause).collect()
}

#[tokio::test(start_paused = true)]
async fn a_changed_address_is_found_by_the_next_caller() {
    let (server, resolver) = NameServer::start();
    for address in [OLD, NEW] {
        server.answer(&[address]);
        assert_eq!(resolver.addresses(NAME).await.unwrap(), [address]);
    }
    assert_eq!(resolver.troubles(), []);
}

#[tokio::test(start_paused = true)]
async fn a_failed_lookup_gives_the_last_answer_and_is_reported_while_it_is_recent() {
    for cause in failures() {
        let (server, resolver) = NameServer::start();
        server.answer(&[OLD]);
        resolver.addresses(NAME).await.unwrap();
        server.fail(cause.clone());
        assert_eq!(resolver.addresses(NAME).await.unwrap(), [OLD]);
        let (name, address) = (Some(NAME.to_owned()), Some(OLD));
        assert_eq!(resolver.troubles(), [Trouble { name, cause, address }]);
        advance(Duration::from_secs(60)).await;
        assert_eq!(resolver.troubles(), []);
    }
}

#[tokio::test(start_paused = true)]
async fn slow_lookups_delay_only_the_first_callers_and_still_find_a_changed_address() {
    let (server, resolver) = NameServer::start();
    server.answer(&[OLD]);
    resolver.addresses(NAME).await.unwrap();
    server.hang();
    let began = Instant::now();
    for _ in 0..100 {
        assert_eq!(resolver.addresses(NAME).await.unwrap(), [OLD]);
    }
    assert_eq!((began.elapsed(), server.lookups()), (SLOW, 2));
    advance(4 * SLOW).await;
    assert_eq!(causes(&resolver), [Cause::Slow]);
    server.answer(&[NEW]);
    server.hang();
    let began = Instant::now();
    assert_eq!(resolver.addresses(NAME).await.unwrap(), [NEW]);
    assert_eq!(began.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn a_caller_that_proves_its_peer_hardly_waits_for_silent_name_servers() {
    let (_silent, resolver) = NameServer::start();
    resolver.note_working(NAME, OLD);
    let began = Instant::now();
    assert_eq!(resolver.proving_peer(true).addresses(NAME).await.unwrap(), [OLD]);
    assert_eq!(began.elapsed(), Duration::from_millis(100));
}

#[tokio::test(start_paused = true)]
async fn the_first_answer_is_awaited_for_two_silent_name_servers_but_not_for_ever() {
    let (server, resolver) = NameServer::start();
    let error = resolver.addresses("other.example").await.unwrap_err();
    assert!(matches!(error, LookupError::Unresolved { cause: Cause::Slow, .. }));
    let answering = async {
        tokio::time::sleep(Duration::from_millis(10_100)).await;
        server.answer(&[OLD]);
    };
    assert_eq!(tokio::join!(resolver.addresses(NAME), answering).0.unwrap(), [OLD]);
}

#[tokio::test(start_paused = true)]
async fn only_a_name_that_stays_denied_loses_its_answer_and_no_proving_caller_loses_the_address_that_has_worked() {
    for cause in failures() {
        let (server, resolver) = NameServer::start();
        server.answer(&[OLD]);
        resolver.addresses(NAME).await.unwrap();
        server.fail(cause.clone());
        resolver.addresses(NAME).await.unwrap();
        advance(DOUBT).await;
        assert_eq!(resolver.addresses(NAME).await.is_err(), cause == Cause::NoSuchName);
        resolver.note_working(NAME, OLD);
        assert_eq!(resolver.proving_peer(true).addresses(NAME).await.unwrap(), [OLD]);
        assert_eq!(resolver.working_addresses()[NAME], OLD);
    }
}

#[tokio::test(start_paused = true)]
async fn the_address_of_a_deleted_name_is_neither_used_without_proof_nor_saved_until_dns_confirms_it() {
    let (server, resolver) = NameServer::start();
    resolver.note_working(NAME, OLD);
    // The time of other failures does not count.
    for cause in [Cause::Failed("SERVFAIL".to_owned()), Cause::NoSuchName] {
        server.fail(cause);
        assert_eq!(resolver.addresses(NAME).await.unwrap(), [OLD]);
        advance(DOUBT).await;
    }
    for cause in failures() {
        server.fail(cause);
        resolver.addresses(NAME).await.unwrap_err();
        assert!(resolver.working_addresses().is_empty());
    }
    server.answer(&[NEW]);
    resolver.addresses(NAME).await.unwrap();
    assert_eq!(resolver.working_address(NAME), None);
    resolver.note_working(NAME, NEW);
    assert_eq!(resolver.working_address(NAME), Some(NEW));
}

#[tokio::test(start_paused = true)]
async fn a_cached_answer_is_renewed_without_a_wait() {
    let (server, resolver) = NameServer::start();
    let age_max = Duration::from_secs(30);
    server.answer(&[OLD]);
    resolver.cached_addresses(NAME, age_max).await.unwrap();
    server.hang();
    for (age, lookups) in [(age_max / 2, 1), (age_max, 2)] {
        advance(age).await;
        let began = Instant::now();
        assert_eq!(resolver.cached_addresses(NAME, age_max).await.unwrap(), [OLD]);
        assert_eq!((began.elapsed(), server.lookups()), (Duration::ZERO, lookups));
    }
}

#[tokio::test(start_paused = true)]
async fn a_concealed_name_is_in_no_report() {
    let (server, resolver) = NameServer::start();
    resolver.conceal(NAME);
    resolver.note_working(NAME, OLD);
    server.fail(Cause::NoSuchName);
    resolver.addresses(NAME).await.unwrap();
    assert_eq!(resolver.troubles()[0].name, None);
    assert!(resolver.working_addresses().is_empty());
}

#[tokio::test]
async fn the_system_resolves_localhost_for_more_callers_than_it_has_threads() {
    let resolver = Resolver::for_instances();
    // Each spelling is a name of its own.
    let spelling = |bits: usize| -> String {
        let letters = "localhost".char_indices();
        letters
            .map(|(at, letter)| match bits >> at & 1 {
                0 => letter,
                _ => letter.to_ascii_uppercase(),
            })
            .collect()
    };
    let names: Vec<_> = (0..64).map(spelling).collect();
    for found in futures_util::future::join_all(names.iter().map(|name| resolver.addresses(name))).await {
        assert!(found.unwrap()[0].is_loopback());
    }
}
