//! A test server on loopback, and a client that sends raw requests.

use muster_auth::{AuditEvent, Auth, FIRST_ADMIN, Grant, Mode, Outcome, Request};
use muster_collector::Collector;
use muster_eureka::LazyEureka;
use muster_http::api::Api;
use muster_http::endpoint::Endpoint;
use muster_http::{Config, HttpHandle, HttpServer};
use muster_membership::{MemberView, Membership, View};
use muster_model::{Access, Caller, Kind, Member, MemberId, Networks, Permissions, Principal, Resource};
use muster_naming::testing::{Parts, Testbed};
use muster_naming::{Context, Rights};
use muster_net::connections::ConnectionList;
use muster_push::{Delivery, Push, SendOutcome, Sink};
use muster_runtime::{Clock, Shutdown, SourceShare, Tasks};
use muster_server::apis::{self, States, starting};
use muster_testkit::PATIENCE;
use muster_transport::Transport;
use muster_transport::memory::Network;
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock, Mutex, OnceLock};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::{OnceCell, watch};

pub(super) const JAVA: &str = "Nacos-Java-Client:v1.4.6";
pub(super) const BODY_BYTES_MAX: usize = 100_000;
/// The body of a successful answer without data in v2 and v3.
pub(super) const OK: &str = r#"{"code":0,"message":"success","data":"ok"}"#;

pub(crate) fn apis() -> Vec<&'static Api> {
    static APIS: LazyLock<Vec<Api>> = LazyLock::new(|| starting(true));
    APIS.iter().collect()
}

/// The endpoints of the APIs that `wanted` selects.
pub(crate) fn endpoints(wanted: impl Fn(&Api) -> bool) -> impl Iterator<Item = &'static Endpoint> {
    let apis = apis().into_iter().filter(move |api| wanted(api));
    apis.flat_map(|api| &api.endpoints)
}

pub(crate) fn api_of(endpoint: &Endpoint) -> &'static Api {
    let has_it = |api: &&Api| api.endpoints.as_ptr_range().contains(&std::ptr::from_ref(endpoint));
    apis().into_iter().find(has_it).unwrap()
}

/// How the most frequent calls reach their handlers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Way {
    Shortcut,
    Router,
}

impl Way {
    pub(crate) const BOTH: [Way; 2] = [Way::Shortcut, Way::Router];

    fn of(self, mut apis: Vec<Api>) -> Vec<Api> {
        for endpoint in apis.iter_mut().flat_map(|api| &mut api.endpoints) {
            endpoint.is_shortcut &= self == Way::Shortcut;
        }
        apis
    }
}

/// A response.
#[derive(Debug, Clone)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) head: String,
    pub(crate) body: String,
}

impl Answer {
    pub(crate) fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.body).unwrap_or_else(|error| panic!("{error}: {}", self.body))
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| {
            let (key, value) = line.split_once(':')?;
            key.eq_ignore_ascii_case(name).then(|| value.trim())
        })
    }

    #[track_caller]
    pub(crate) fn is(&self, status: u16, body: &str) {
        assert_eq!((self.status, self.body.as_str()), (status, body));
    }
}

struct Nowhere;

impl Sink for Nowhere {
    fn deliver(&self, _delivery: &Delivery) -> SendOutcome {
        SendOutcome::sent(0)
    }
}

/// The current permissions of the accounts. Without accounts, everything is allowed.
#[derive(Default)]
struct AccountRights(OnceLock<Auth>);

impl Rights for AccountRights {
    fn permissions(&self, principal: &Principal) -> Option<Arc<Permissions>> {
        match self.0.get() {
            Some(auth) => auth.permissions(principal),
            None => Some(Arc::new(Permissions::all())),
        }
    }

    fn changes(&self) -> watch::Receiver<u64> {
        watch::channel(0).1
    }

    fn is_enforced(&self) -> bool {
        self.0.get().is_some_and(|auth| auth.mode() == Mode::Enforced)
    }

    fn roles(&self, principal: &Principal) -> Vec<String> {
        self.0
            .get()
            .map(|auth| auth.current_roles(principal))
            .unwrap_or_default()
    }

    fn is_role_given(&self, role: &str) -> bool {
        self.0.get().is_some_and(|auth| auth.is_role_given(role))
    }

    fn record(&self, _: &Context, _: Access, _: Resource<'_>) {}

    fn record_change(&self, context: &Context, change: &str, resource: &str, is_done: bool) {
        if let Some(auth) = self.0.get() {
            auth.record_write(AuditEvent {
                principal: context.caller.principal.clone(),
                source: Some(context.source),
                action: change.to_owned(),
                resource: resource.to_owned(),
                outcome: if is_done { Outcome::Done } else { Outcome::Failed },
            });
        }
    }
}

/// A running server. The stores live as long as this value.
pub(crate) struct Rig {
    pub(crate) bed: Testbed,
    pub(crate) address: SocketAddr,
    pub(crate) shutdown: Shutdown,
    pub(crate) handle: HttpHandle,
    pub(crate) collector: Option<Arc<Collector>>,
    pub(crate) tasks: Tasks,
    pub(crate) auth: Auth,
    way: Way,
    transport: Arc<dyn Transport>,
    states: Mutex<Option<Arc<States>>>,
    rights: Arc<AccountRights>,
    admin_token: OnceCell<String>,
}

fn member(id: u64, port: u16) -> Member {
    Member {
        id: MemberId(id),
        client_address: format!("127.0.0.1:{port}"),
        peer_address: format!("127.0.0.1:{}", port + 1_001),
    }
}

/// Two members, of which the second is dead.
fn membership(clock: &Clock) -> Membership {
    two_members(clock, 1, false)
}

fn two_members(clock: &Clock, local: u64, both_alive: bool) -> Membership {
    let seen = |member: Member, alive| MemberView {
        member,
        alive,
        ready: alive,
        is_behind: false,
        last_seen: None,
        skew_ms: 0,
    };
    Membership::fixed(View {
        local: MemberId(local),
        members: vec![seen(member(1, 8848), true), seen(member(2, 8858), both_alive)],
        belongs: true,
        quorum: true,
        epoch: 1,
        since: clock.now(),
    })
}

fn start_auth(bed: &Testbed, mode: Mode) -> Auth {
    let config = muster_auth::Config {
        mode,
        ..muster_auth::Config::default()
    };
    Auth::start(config, bed.persistent.clone(), bed.clock.clone(), &bed.tasks).unwrap()
}

impl Rig {
    /// A server that enforces access control.
    pub(crate) async fn enforced() -> Self {
        Self::enforced_with(|_| {}).await
    }

    pub(crate) async fn enforced_with(change: impl FnOnce(&mut Config)) -> Self {
        Self::enforced_by(Way::Shortcut, change).await
    }

    pub(crate) async fn enforced_by(way: Way, change: impl FnOnce(&mut Config)) -> Self {
        let mut rig = Self::by(way, |config| {
            config.access = Mode::Enforced;
            change(config);
        })
        .await;
        rig.auth = start_auth(&rig.bed, Mode::Enforced);
        assert!(rig.rights.0.set(rig.auth.clone()).is_ok());
        rig.serve();
        rig.bed.naming.push().open();
        rig
    }

    pub(crate) async fn open() -> Self {
        let rig = Self::closed().await;
        rig.serve();
        rig.bed.naming.push().open();
        rig
    }

    /// Answers requests from now on.
    pub(crate) fn serve(&self) {
        self.serve_with(None);
    }

    /// The same with a gRPC server.
    pub(crate) fn serve_with(&self, connections: Option<Arc<dyn ConnectionList>>) {
        let (naming, auth) = (self.bed.naming.clone(), self.auth.clone());
        let parts = apis::Parts {
            naming: naming.clone(),
            configs: muster_config::testing::store(
                naming.rights(),
                &self.bed.persistent,
                &self.bed.clock,
                &self.bed.tasks,
            ),
            auth: auth.clone(),
            transport: self.transport.clone(),
            link: Arc::default(),
            sites: Arc::default(),
            eureka: Arc::new(LazyEureka::new(naming.clone(), self.bed.clock.clone())),
            connections,
            dns: None,
            may_have_served: false,
            // Tests that are about caches name a time.
            caller_cache: Duration::ZERO,
            console_label: Default::default(),
            settings: Default::default(),
            tasks: self.bed.tasks.clone(),
            balancer: None,
            collector: self.collector.clone(),
        };
        let states = Arc::new(States::new(self.handle.state(), parts));
        self.handle.open(naming, auth, self.way.of(states.apis()));
        *self.states.lock().unwrap() = Some(states);
    }

    /// The states of the APIs, once the server serves.
    pub(crate) fn states(&self) -> Arc<States> {
        self.states.lock().unwrap().clone().unwrap()
    }

    /// A server without a naming service, as while the node starts.
    pub(crate) async fn closed() -> Self {
        Self::with(|_| {}).await
    }

    pub(crate) async fn with(change: impl FnOnce(&mut Config)) -> Self {
        Self::by(Way::Shortcut, change).await
    }

    pub(crate) async fn by(way: Way, change: impl FnOnce(&mut Config)) -> Self {
        let clock = Clock::system();
        let membership = membership(&clock);
        Self::start(clock, membership, way, true, change).await
    }

    pub(crate) async fn without_collector() -> Self {
        let clock = Clock::system();
        let membership = membership(&clock);
        Self::start(clock, membership, Way::Shortcut, false, |_| {}).await
    }

    /// A node that has reached no majority for this time.
    pub(crate) async fn without_majority(time: Duration) -> Self {
        let clock = Clock::system();
        let membership = muster_naming::testing::without_majority(clock.now().checked_sub(time).unwrap(), &clock);
        let rig = Self::start(clock, membership, Way::Shortcut, false, |_| {}).await;
        rig.serve();
        rig.bed.naming.push().open();
        rig
    }

    /// One of two living members.
    pub(crate) async fn member_of_two(local: u64, network: &Network) -> Self {
        let clock = Clock::system();
        let membership = two_members(&clock, local, true);
        let mut rig = Self::start(clock, membership, Way::Shortcut, true, |_| {}).await;
        let id = MemberId(local);
        rig.bed.set_status(|status| status.members[0].member.id = id);
        rig.transport = network.join(id);
        muster_collector::join(rig.collector.as_ref(), &rig.transport);
        rig.serve();
        rig
    }

    async fn start(
        clock: Clock,
        membership: Membership,
        way: Way,
        has_collector: bool,
        change: impl FnOnce(&mut Config),
    ) -> Self {
        let pushes = clock.clone();
        let rights = Arc::new(AccountRights::default());
        let bed = Testbed::start_with(Parts {
            clock: clock.clone(),
            push: Some(Box::new(move |changes, tasks| {
                Push::start(
                    muster_push::Config::default(),
                    Arc::new(changes),
                    Arc::new(Nowhere),
                    pushes,
                    tasks,
                )
            })),
            membership: Some(membership),
            rights: Some(rights.clone()),
            ..Parts::default()
        });
        let mut config = Config {
            access: muster_auth::Mode::Open,
            listen: "127.0.0.1:0".parse().unwrap(),
            is_only_local: false,
            also_listen: None,
            prefix: "/nacos".to_owned(),
            body_bytes_max: BODY_BYTES_MAX,
            request_bytes_max: 10 * BODY_BYTES_MAX,
            connections_max: 100,
            page_rows_max: muster_http::PAGE_ROWS_MAX,
            source_share: SourceShare::default(),
            allowed_origins: vec!["https://portal.example".to_owned()],
            span_networks: Networks::default(),
            write_timeout: PATIENCE,
            version: "0.1.0".to_owned(),
            standalone: false,
            set_log_level: |_, _| Ok(()),
            tls: None,
        };
        change(&mut config);
        let server = HttpServer::bind(config, clock, way.of(starting(has_collector))).unwrap();
        let (address, handle) = (server.local_addr(), server.handle());
        let shutdown = Shutdown::new();
        let tasks = Tasks::new(shutdown.clone());
        let serving = server.run(shutdown.clone(), Duration::from_secs(2), tasks.clone());
        tasks.spawn("http", muster_runtime::TaskKind::Contained, serving);
        let auth = start_auth(&bed, Mode::Open);
        Self {
            auth,
            rights,
            admin_token: OnceCell::new(),
            bed,
            address,
            shutdown,
            handle,
            collector: has_collector.then(|| Arc::new(Collector::new(muster_collector::Config::default()))),
            way,
            transport: Network::new().join(MemberId(1)),
            states: Mutex::default(),
            tasks,
        }
    }

    /// The token of an administrator with the password `secret`.
    pub(crate) async fn admin_token(&self) -> &str {
        let login = || async {
            let (source, deadline) = ([127, 0, 0, 1].into(), self.bed.context().deadline);
            let caller = Arc::new(Caller::anonymous());
            let request = Request {
                caller,
                source,
                deadline,
            };
            let password = muster_auth::FirstPassword::new("secret".to_owned());
            self.auth.create_configured_admin(&request, &password).await.unwrap();
            let login = self.auth.login(FIRST_ADMIN, "secret", source, deadline).await;
            login.map(|session| session.token).unwrap()
        };
        self.admin_token.get_or_init(login).await
    }

    /// Creates a user whose role has these permissions, and returns a token of the user.
    pub(crate) async fn token_of(&self, user: &str, permissions: &[(&str, &str)]) -> String {
        self.token_with(user, "secret", permissions).await
    }

    /// The same with another password.
    pub(crate) async fn token_with(&self, user: &str, password: &str, permissions: &[(&str, &str)]) -> String {
        let (source, deadline) = ([127, 0, 0, 1].into(), self.bed.context().deadline);
        let caller = Arc::new(Caller::unrestricted());
        let request = Request {
            caller,
            source,
            deadline,
        };
        self.auth.create_user(&request, user, password).await.unwrap();
        if !permissions.is_empty() {
            self.auth.add_role(&request, user, user).await.unwrap();
        }
        for (resource, action) in permissions {
            let grant = Grant {
                role: user.to_owned(),
                resource: (*resource).to_owned(),
                action: (*action).to_owned(),
            };
            self.auth.add_permission(&request, &grant).await.unwrap();
        }
        let login = self.auth.login(user, password, source, deadline).await;
        login.unwrap().token
    }

    /// Sends bytes on a connection of their own and reads one answer.
    pub(crate) async fn raw(&self, request: &[u8]) -> Answer {
        let mut stream = TcpStream::connect(self.address).await.unwrap();
        // The server may refuse a request and close the connection before it has read everything.
        let _ = stream.write_all(request).await;
        read_answer(&mut stream).await.expect("an answer")
    }

    async fn ask(&self, method: &str, path: &str, headers: &str, body: &str) -> Answer {
        let length = body.len();
        let request = format!(
            "{method} /nacos{path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {length}\r\n{headers}\r\n{body}"
        );
        self.raw(request.as_bytes()).await
    }

    pub(crate) async fn call(&self, method: &str, path: &str) -> Answer {
        self.ask(method, path, "", "").await
    }

    /// Returns the data of a successful answer in v2 or v3.
    pub(crate) async fn data(&self, path: &str) -> serde_json::Value {
        let answer = self.call("GET", path).await;
        let mut result = answer.json();
        assert_eq!(
            (answer.status, &result["code"]),
            (200, &0.into()),
            "{path}: {}",
            answer.body
        );
        result["data"].take()
    }

    /// Sends the token of a login.
    pub(crate) async fn call_by(&self, token: &str, method: &str, path: &str, form: &str) -> Answer {
        let headers = format!("Authorization: Bearer {token}\r\nContent-Type: application/x-www-form-urlencoded\r\n");
        self.ask(method, path, &headers, form).await
    }

    pub(crate) async fn call_as(&self, agent: &str, method: &str, path: &str) -> Answer {
        self.ask(method, path, &format!("User-Agent: {agent}\r\n"), "").await
    }

    pub(crate) async fn form(&self, method: &str, path: &str, body: &str) -> Answer {
        let headers = "Content-Type: application/x-www-form-urlencoded;charset=UTF-8\r\n";
        self.ask(method, path, headers, body).await
    }

    /// A path at the root.
    pub(crate) async fn get_root(&self, path: &str) -> Answer {
        self.raw(format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n").as_bytes())
            .await
    }

    pub(crate) async fn register(&self, service: &str, address: &str, kind: Kind) {
        let instance = muster_naming::testing::instance(address, kind);
        let service = muster_naming::testing::service(service);
        let context = self.bed.context();
        self.bed.naming.register(&context, &service, instance).await.unwrap();
    }

    /// The addresses listed for a service of the default group.
    pub(crate) async fn listed(&self, service: &str) -> Vec<String> {
        let answer = self
            .call("GET", &format!("/v1/ns/instance/list?serviceName={service}"))
            .await;
        answer.json()["hosts"]
            .as_array()
            .unwrap()
            .iter()
            .map(|host| format!("{}:{}", host["ip"].as_str().unwrap(), host["port"]))
            .collect()
    }
}

impl Drop for Rig {
    fn drop(&mut self) {
        self.shutdown.begin();
    }
}

/// Reads one response with a content length. Returns `None` if the connection ends first.
pub(super) async fn read_answer(stream: &mut (impl AsyncRead + Unpin)) -> Option<Answer> {
    let mut bytes = Vec::new();
    let head_end = loop {
        if let Some(end) = bytes.windows(4).position(|four| four == b"\r\n\r\n") {
            break end + 4;
        }
        if stream.read_buf(&mut bytes).await.ok()? == 0 {
            return None;
        }
    };
    let head = String::from_utf8(bytes[..head_end].to_vec()).unwrap();
    let mut answer = Answer {
        status: head.split(' ').nth(1).unwrap().parse().unwrap(),
        head,
        body: String::new(),
    };
    let length: usize = answer.header("content-length").map_or(0, |text| text.parse().unwrap());
    while bytes.len() < head_end + length {
        if stream.read_buf(&mut bytes).await.ok()? == 0 {
            return None;
        }
    }
    answer.body = String::from_utf8_lossy(&bytes[head_end..head_end + length]).into_owned();
    Some(answer)
}
