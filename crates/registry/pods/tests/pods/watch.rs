//! List, watch and retries against a scripted API server, on a paused clock.

use crate::{Truth, ready, starting};
use muster_model::Kind;
use muster_naming::testing::{Testbed, service};
use muster_pods::{ApiServer, Config, Error, Event, Follower, Page};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// A page has one pod, so ten pods take 80 s.
const PAGE_TAKES: Duration = Duration::from_secs(8);
const PODS: u8 = 10;

#[derive(Default)]
struct State {
    /// Each change of a pod, and whether it is the pod's end. The version is the number of changes.
    log: Vec<(Truth, bool)>,
    /// Watches from earlier versions have expired.
    oldest: usize,
    /// How much longer than usual a page takes.
    delay: Duration,
    list_error: Option<Error>,
    watch_error: Option<Error>,
    /// How many lists have begun, apart from probes.
    lists: usize,
}

impl State {
    fn pods_at(&self, version: usize) -> Vec<Truth> {
        let last = |number| self.log[..version].iter().rfind(|(pod, _)| pod.number == number);
        (1..=PODS)
            .filter_map(last)
            .filter(|(_, has_ended)| !has_ended)
            .map(|(pod, _)| *pod)
            .collect()
    }

    /// Makes a change that no watch reports.
    fn compact(&mut self, pod: Truth, has_ended: bool) {
        self.log.push((pod, has_ended));
        self.oldest = self.log.len();
    }

    fn fail(&mut self, error: Option<Error>) {
        self.list_error.clone_from(&error);
        self.watch_error = error;
    }
}

struct Server(Arc<Mutex<State>>);

impl ApiServer for Server {
    fn url(&self) -> &'static str {
        "https://127.0.0.1"
    }

    async fn page(&self, _: Option<&str>, limit: usize, token: Option<&str>) -> Result<Page, Error> {
        self.0.lock().list_error.clone().map_or(Ok(()), Err)?;
        let (version, at) = match token.and_then(|token| token.split_once(' ')) {
            Some((version, at)) => (version.parse().unwrap(), at.parse().unwrap()),
            None => (self.0.lock().log.len(), 0),
        };
        if limit > 1 {
            self.0.lock().lists += usize::from(at == 0);
            let delay = self.0.lock().delay;
            sleep(PAGE_TAKES + delay).await;
        }
        let pods = self.0.lock().pods_at(version);
        Ok(Page {
            pods: pods.get(at).and_then(|pod| pod.object().pod()).into_iter().collect(),
            version: version.to_string(),
            next: (at + 1 < pods.len()).then(|| format!("{version} {}", at + 1)),
        })
    }

    async fn watch(&self, _: Option<&str>, version: &str, mut apply: impl FnMut(Event) + Send) -> Result<(), Error> {
        let mut version: usize = version.parse().unwrap();
        for round in 0..150 {
            let changes = {
                let state = self.0.lock();
                state.watch_error.clone().map_or(Ok(()), Err)?;
                if version < state.oldest {
                    return Err(Error::Expired);
                }
                state.log.get(version..).unwrap_or_default().to_vec()
            };
            if round == 0 {
                apply(Event::Opened);
            }
            for (pod, has_ended) in changes {
                version += 1;
                apply(Event::Changed {
                    version: version.to_string(),
                    id: pod.object().id(),
                    pod: pod.object().pod().filter(|_| !has_ended),
                });
            }
            sleep(Duration::from_millis(100)).await;
        }
        Ok(())
    }
}

/// Pods 1 to 9 are ready, and pod 10 never has been. The service `a` has instances in 8, 9 and 10, and the service `b` only in 10.
struct World {
    bed: Testbed,
    state: Arc<Mutex<State>>,
    follower: Follower,
}

impl World {
    async fn start() -> Self {
        let bed = Testbed::start();
        bed.disable_expiry();
        for (name, host) in [("a", 8), ("a", 9), ("a", 10), ("b", 10)] {
            let address = format!("10.0.0.{host}:80");
            bed.register(&bed.context(), &service(name), &address, Kind::Ephemeral)
                .await;
        }
        let pods = (1..PODS).map(ready).chain([starting(PODS)]);
        let state = Arc::new(Mutex::new(State {
            log: pods.map(|pod| (pod, false)).collect(),
            ..State::default()
        }));
        let config = Config {
            namespaces: Vec::new(),
            service_namespaces: Vec::new(),
            only_observes: false,
        };
        let follower = Follower::start(
            Server(state.clone()),
            config,
            bed.naming.clone(),
            bed.clock.clone(),
            &bed.tasks,
        );
        Self { bed, state, follower }
    }

    async fn listed() -> Self {
        let world = Self::start().await;
        world.follower.first_lists().await;
        world
    }

    fn offered(&self, name: &str) -> Vec<u8> {
        let list = self.bed.snapshot(&service(name));
        let mut hosts: Vec<u8> = list
            .offered()
            .map(|it| it.key.host.as_str()["10.0.0.".len()..].parse().unwrap())
            .collect();
        hosts.sort_unstable();
        hosts
    }

    fn problems(&self) -> String {
        self.bed.naming.pod_watches().unwrap().problems.concat()
    }
}

async fn pass(seconds: u64) {
    sleep(Duration::from_secs(seconds)).await;
}

fn deleted(number: u8) -> Truth {
    Truth {
        is_deleted: true,
        ..ready(number)
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_starts_waits_as_long_as_pages_come() {
    let world = World::start().await;
    pass(60).await;
    world.state.lock().delay = Duration::from_secs(12);
    world.follower.first_lists().await;
    assert_eq!(world.offered("a"), [8, 9]);
    assert_eq!(world.problems(), "");
}

#[tokio::test(start_paused = true)]
async fn a_node_starts_without_a_list_that_has_stalled_and_goes_on_at_the_same_page() {
    let world = World::start().await;
    pass(20).await;
    world.state.lock().list_error = Some(Error::unavailable("busy"));
    world.follower.first_lists().await;
    assert!(world.problems().contains("busy"));
    world.state.lock().list_error = None;
    pass(70).await;
    assert_eq!(world.offered("a"), [8, 9]);
    assert_eq!(world.state.lock().lists, 1);
}

#[tokio::test(start_paused = true)]
async fn during_a_long_new_list_withheld_pods_stay_withheld_and_changes_are_seen_at_once() {
    let world = World::listed().await;
    world.state.lock().compact(ready(1), true);
    pass(10).await;
    world.state.lock().log.push((deleted(9), false));
    // The page with the earlier state of pod 9 comes after this event.
    for _ in 0..100 {
        pass(1).await;
        assert_eq!((world.offered("a"), world.offered("b")), (vec![8], vec![]));
        assert_eq!(world.problems(), "");
    }
    assert_eq!(world.bed.naming.pod_watches().unwrap().pods, 9);
    assert_eq!(world.state.lock().lists, 2);
}

#[tokio::test(start_paused = true)]
async fn a_failed_watch_is_resumed_without_a_new_list() {
    let world = World::listed().await;
    world.state.lock().fail(Some(Error::unavailable("refused")));
    world.state.lock().log.push((deleted(9), false));
    pass(5).await;
    assert_eq!((world.offered("a"), world.offered("b")), (vec![8, 9], vec![10]));
    world.state.lock().fail(None);
    pass(10).await;
    assert_eq!((world.offered("a"), world.offered("b")), (vec![8], vec![]));
    assert_eq!(world.state.lock().lists, 1);
}

#[tokio::test(start_paused = true)]
async fn after_an_outage_old_states_do_not_count_again_during_the_new_list() {
    let world = World::listed().await;
    world.state.lock().fail(Some(Error::unavailable("refused")));
    pass(60).await;
    world.state.lock().compact(ready(10), false);
    world.state.lock().fail(None);
    for _ in 0..100 {
        pass(1).await;
        assert_eq!(world.offered("a"), [8, 9, 10]);
    }
    assert_eq!(world.problems(), "");
}

#[tokio::test(start_paused = true)]
async fn neither_lists_without_a_watch_nor_a_quiet_watch_without_lists_confirm_the_pods() {
    let faults: [fn(&mut State) -> &mut Option<Error>; 2] = [|it| &mut it.watch_error, |it| &mut it.list_error];
    for fault in faults {
        let world = World::listed().await;
        *fault(&mut world.state.lock()) = Some(Error::unavailable("refused"));
        pass(50).await;
        assert_eq!(world.offered("a"), [8, 9, 10]);
        *fault(&mut world.state.lock()) = None;
        pass(30).await;
        assert_eq!(world.offered("a"), [8, 9]);
    }
}

#[tokio::test(start_paused = true)]
async fn changes_of_pods_confirm_the_watch_while_probes_are_refused() {
    let world = World::listed().await;
    world.state.lock().list_error = Some(Error::unavailable("too many requests"));
    for _ in 0..10 {
        world.state.lock().log.push((ready(1), false));
        pass(20).await;
        assert_eq!(world.offered("a"), [8, 9]);
    }
}

#[tokio::test(start_paused = true)]
async fn pods_are_listed_again_when_etcd_has_gone_back() {
    let world = World::listed().await;
    world.state.lock().log.truncate(2);
    pass(40).await;
    assert_eq!(world.offered("a"), [8, 9, 10]);
    assert_eq!(world.problems(), "");
}
