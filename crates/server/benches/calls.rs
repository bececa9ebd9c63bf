//! Measures the steps of a call: their time and their memory allocations. `cargo bench -p muster-server --bench calls`.
//!
//! The parts are those of a real node without its listeners. Its disk and its network are in memory. `cargo xtask bench` measures what
//! a call costs with its sockets.

#[allow(dead_code, reason = "tests use the rest")]
#[path = "../tests/in_process/cores.rs"]
mod cores;

use cores::{NoClients, context, instance, service};
use divan::counter::BytesCount;
use divan::{AllocProfiler, Bencher, black_box};
use muster_model::{
    ChangeCause, ChangeId, ChangeSink, Instance, InstanceChange, InstanceEvent, Kind, MemberId, ServiceKey,
    ServiceSnapshot, Weight,
};
use muster_naming::{Beat, Changes};
use muster_runtime::{Clock, HybridClock, Shutdown, Tasks};
use muster_server::core::{Core, World};
use muster_server::settings::Settings;
use muster_storage::testing::FaultyDisk;
use muster_transport::memory::Network;
use muster_wire::{Datagram, Form, ListFilter, service_list, v1};
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::runtime::Runtime;

#[global_allocator]
static MEMORY: AllocProfiler = AllocProfiler::system();

/// Instances of the service that the calls are about.
const INSTANCES: u16 = 10;
/// Other services on the node.
const OTHERS: u16 = 1_000;
const WITHIN: Duration = Duration::from_secs(10);

/// As Java's 1.x client sends it.
const BEAT: &[u8] = b"app=unknown&serviceName=DEFAULT_GROUP%40%40called&namespaceId=public&port=80&ip=10.1.0.1&clusterName=DEFAULT&beat=%7B%22cluster%22%3A%22DEFAULT%22%2C%22ip%22%3A%2210.1.0.1%22%2C%22metadata%22%3A%7B%22zone%22%3A%22a%22%7D%2C%22period%22%3A5000%2C%22port%22%3A80%2C%22scheduled%22%3Afalse%2C%22serviceName%22%3A%22DEFAULT_GROUP%40%40called%22%2C%22stopped%22%3Afalse%2C%22weight%22%3A1.0%7D";
const REGISTRATION: &[u8] = b"app=unknown&metadata=%7B%22zone%22%3A%22a%22%7D&ip=10.1.0.1&weight=1.0&ephemeral=true&serviceName=DEFAULT_GROUP%40%40called&clusterName=DEFAULT&namespaceId=public&port=80&enable=true&healthy=true&groupName=DEFAULT_GROUP";
const ALL: ListFilter<'static> = ListFilter {
    clusters: "",
    healthy_only: false,
    cache_ms: 10_000,
    bare_names: false,
};

struct Node {
    core: Core,
    runtime: Runtime,
    _folder: tempfile::TempDir,
}

impl Node {
    fn start() -> Self {
        let runtime = Runtime::new().expect("a runtime");
        let folder = tempfile::tempdir().expect("a folder");
        let core = runtime.block_on(async {
            let disk = Arc::new(FaultyDisk::new(1).mount());
            let tasks = Tasks::new(Shutdown::new());
            let world = World {
                disk: disk.clone(),
                tables: disk,
                transport: Network::new().join(MemberId(1)),
                clock: Clock::system(),
                sink: Arc::new(NoClients),
                connections: None,
                tasks: tasks.clone(),
                peer_tasks: tasks,
            };
            let settings = Settings {
                data_dir: folder.path().to_owned(),
                ..Settings::default()
            };
            let core = Core::start(&settings, world).await.expect("a node");
            core.loaded(WITHIN).await.open();
            core
        });
        let node = Self {
            core,
            runtime,
            _folder: folder,
        };
        for port in 80..80 + INSTANCES {
            node.register(&CALLED, ephemeral(port));
        }
        for number in 0..OTHERS {
            node.register(&service(&format!("other-{number}")), ephemeral(80));
        }
        node
    }

    fn register(&self, service: &ServiceKey, instance: Instance) {
        let context = context(WITHIN);
        let register = self.core.naming.register(&context, service, instance);
        self.runtime.block_on(register).expect("an instance");
    }

    fn snapshot(&self, service: &ServiceKey) -> Arc<ServiceSnapshot> {
        let found = self.core.naming.snapshot(&context(WITHIN), service);
        found.expect("everything is allowed")
    }
}

fn ephemeral(port: u16) -> Instance {
    instance(port, Kind::Ephemeral)
}

static NODE: LazyLock<Node> = LazyLock::new(Node::start);
static CALLED: LazyLock<ServiceKey> = LazyLock::new(|| service("called"));
static KEPT: LazyLock<ServiceKey> = LazyLock::new(|| service("kept"));

fn main() {
    LazyLock::force(&NODE);
    divan::main();
}

#[divan::bench]
fn read_beat(bencher: Bencher) {
    let read = || v1::beat(&Form::parse(black_box(BEAT), b"")).expect("a beat");
    bencher.counter(BytesCount::new(BEAT.len())).bench(read);
}

#[divan::bench]
fn read_registration(bencher: Bencher) {
    let read = || v1::instance(&Form::parse(black_box(REGISTRATION), b""), true).expect("an instance");
    bencher.counter(BytesCount::new(REGISTRATION.len())).bench(read);
}

#[divan::bench]
fn renew_by_beat(bencher: Bencher) {
    let key = ephemeral(80).key;
    bencher.bench(|| {
        let beat = Beat::Light(key.clone());
        NODE.core.naming.beat(&context(WITHIN), black_box(&CALLED), beat)
    });
}

#[divan::bench]
fn renew_by_registering(bencher: Bencher) {
    bencher
        .with_inputs(|| ephemeral(81))
        .bench_values(|same| NODE.register(&CALLED, same));
}

/// Changes an instance, and builds the next list of its service.
#[divan::bench]
fn change_and_list(bencher: Bencher) {
    let mut weight = 0;
    bencher
        .with_inputs(|| {
            weight = (weight + 1) % 1_000;
            Instance {
                weight: Weight::new(f64::from(weight)).expect("a weight"),
                ..ephemeral(82)
            }
        })
        .bench_local_values(|other| {
            NODE.register(&CALLED, other);
            NODE.snapshot(&CALLED)
        });
}

/// Every member remembers each change of an instance for `muster changes`. `change_and_list` contains this. The member that has
/// received the request also remembers who has sent it, which costs about as much.
#[divan::bench]
fn remember_change(bencher: Bencher) {
    let clock = HybridClock::new(Clock::system());
    let changes = Changes::new(muster_naming::Config::default(), clock.clone());
    let change = || {
        let stamp = clock.tick();
        InstanceChange {
            id: ChangeId::Ephemeral {
                stamp,
                origin: MemberId(1),
            },
            stamp,
            service: CALLED.clone(),
            instance: ephemeral(82).key,
            event: InstanceEvent::Weight,
            cause: ChangeCause::Request,
            editor: None,
            replaced: None,
        }
    };
    bencher
        .with_inputs(change)
        .bench_local_values(|change| changes.instance_changed(&change));
}

#[divan::bench]
fn find_list(bencher: Bencher) {
    bencher.bench(|| NODE.snapshot(black_box(&CALLED)));
}

#[divan::bench]
fn render_list(bencher: Bencher) {
    let snapshot = NODE.snapshot(&CALLED);
    bencher.bench(|| service_list(black_box(&snapshot), &ALL));
}

#[divan::bench]
fn pack_datagram(bencher: Bencher) {
    let list = service_list(&NODE.snapshot(&CALLED), &ALL);
    bencher
        .counter(BytesCount::new(list.len()))
        .bench(|| Datagram::encode(black_box(&list)));
}

#[divan::bench]
fn write_persistent(bencher: Bencher) {
    let mut port = 0;
    bencher
        .with_inputs(|| {
            port = port % 10_000 + 1;
            instance(port, Kind::Persistent)
        })
        .bench_local_values(|written| NODE.register(&KEPT, written));
}
