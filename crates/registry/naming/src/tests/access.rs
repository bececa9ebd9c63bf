//! Every function checks the permissions of the caller on what it acts on.

use super::{info, subscription, subscription_of};
use crate::testing::{Auditor, Parts, Testbed, instance, key, service, service_in};
use crate::{Beat, Context, Error, InstanceSelection, Rights, ServiceFilter};
use muster_model::{
    Access, Action, AuditAction, Caller, ClusterName, ClusterSettings, ConnectionId, InstanceEdit, Kind, NamespaceId,
    NamespaceInfo, Permission, Permissions, Principal, Resource, ServiceKey, ServiceSettings,
};
use muster_runtime::Clock;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

fn allowed(permissions: &[(&str, &str)]) -> Arc<Permissions> {
    let parse = |(resource, action): &(&str, &str)| Permission::parse(resource, action).unwrap();
    Arc::new(Permissions::new(false, permissions.iter().map(parse).collect()))
}

/// A request of a user with these permissions, to an endpoint that states `access`.
fn request(bed: &Testbed, access: Access, permissions: &[(&str, &str)]) -> Context {
    Context {
        caller: Arc::new(Caller {
            principal: Principal::User("ann".into()),
            permissions: allowed(permissions),
        }),
        access,
        ..bed.context()
    }
}

const READ: Access = Access::Naming(Action::Read);
const WRITE: Access = Access::Naming(Action::Write);
const ONE: ConnectionId = ConnectionId(1);

/// Calls every function that acts on one service, and returns those that were not denied.
async fn not_denied(bed: &Testbed, context: &Context, s: &ServiceKey) -> Vec<&'static str> {
    let naming = &bed.naming;
    let (h, cluster) = (key("h:1"), ClusterName::default_cluster());
    let mut passed = Vec::new();
    let mut note = |name: &'static str, error: Option<Error>| {
        if !matches!(error, Some(Error::Denied { .. })) {
            passed.push(name);
        }
    };
    note("snapshot", naming.snapshot(context, s).err());
    note("subscribe", naming.subscribe(context, subscription(s), info()).err());
    for kind in [Kind::Ephemeral, Kind::Persistent] {
        let one = || instance("h:2", kind);
        note("register", naming.register(context, s, one()).await.err());
        let by_operator = naming.register_by_operator(context, s, one()).await;
        note("register_by_operator", by_operator.err());
        let by_operator = naming.deregister_by_operator(context, s, &h, kind).await;
        note("deregister_by_operator", by_operator.err());
        let edited = naming
            .edit_or_register(context, s, one(), InstanceEdit::default())
            .await;
        note("edit_or_register", edited.err());
        note("deregister", naming.deregister(context, s, &h, kind).await.err());
        note("beat", naming.beat(context, s, Beat::Full(Box::new(one()))).err());
    }
    note("light beat", naming.beat(context, s, Beat::Light(h.clone())).err());
    let edit = InstanceEdit::default();
    note("edit", naming.edit(context, s, &h, None, edit).await.err());
    note("set_health", naming.set_health(context, s, &h, false).await.err());
    let (all, edit) = (InstanceSelection::default(), InstanceEdit::default());
    note(
        "edit_selected",
        naming.edit_selected(context, s, &all, &edit).await.err(),
    );
    let published = vec![instance("h:3", Kind::Ephemeral)];
    note("publish", naming.publish(context, ONE, s, published).err());
    note("withdraw", naming.withdraw(context, ONE, s, &h).err());
    let settings = ServiceSettings::default;
    note(
        "create_service",
        naming.create_service(context, s, settings()).await.err(),
    );
    note(
        "update_service",
        naming.update_service(context, s, settings()).await.err(),
    );
    note("delete_service", naming.delete_service(context, s).await.err());
    let of_cluster = ClusterSettings::default();
    note(
        "set_cluster",
        naming.set_cluster(context, s, &cluster, of_cluster).await.err(),
    );
    passed
}

#[tokio::test]
async fn without_a_permission_for_the_service_everything_is_denied_and_nothing_changes() {
    let bed = Testbed::start();
    let (s, one) = (service("s"), instance("h:1", Kind::Ephemeral));
    bed.naming.register(&bed.context(), &s, one).await.unwrap();
    let before = bed.snapshot(&s);
    let others = [
        ("public:*:naming/s1", "rw"),
        ("other:*:*", "rw"),
        ("public:*:config/s", "rw"),
    ];
    for permissions in [&others[..], &[]] {
        let context = request(&bed, WRITE, permissions);
        assert_eq!(not_denied(&bed, &context, &s).await, [""; 0]);
    }
    assert_eq!(bed.snapshot(&s).revision, before.revision);
    assert_eq!(bed.naming.push().counts().subscriptions, 0);
}

#[tokio::test]
async fn an_instance_moves_only_if_the_caller_may_change_both_services() {
    let bed = Testbed::start();
    let (old, new, old_key) = (service("old"), service("new"), key("h:1"));
    let known = instance("h:1", Kind::Ephemeral);
    bed.naming.register(&bed.context(), &old, known).await.unwrap();
    for only in ["public:*:naming/new", "public:*:naming/old"] {
        let context = request(&bed, WRITE, &[(only, "rw")]);
        let moved = instance("h:2", Kind::Ephemeral);
        let moved = bed.naming.register_moved(&context, &new, moved, (&old, &old_key)).await;
        assert!(matches!(moved, Err(Error::Denied { .. })), "{only}");
        let listed = [&old, &new].map(|service| bed.snapshot(service).instances.len());
        assert_eq!(listed, [1, 0], "{only}");
    }
}

#[tokio::test]
async fn a_permission_to_read_allows_no_change() {
    let bed = Testbed::start();
    let s = service("s");
    bed.register(&bed.context(), &s, "h:1", Kind::Ephemeral).await;
    // `naming` checks the permission itself, even if the row of the endpoint asks only for the permission to read.
    let context = request(&bed, READ, &[("public:*:naming/s", "r")]);
    assert_eq!(not_denied(&bed, &context, &s).await, ["snapshot", "subscribe"]);
}

#[tokio::test]
async fn only_a_permission_for_the_cluster_allows_changes_of_switches_and_namespaces() {
    let bed = Testbed::start();
    let (naming, dev, info) = (&bed.naming, NamespaceId::parse("dev").unwrap(), NamespaceInfo::default);
    let context = request(&bed, WRITE, &[("*:*:*", "rw"), ("cluster", "r")]);
    for error in [
        naming.set_switch(&context, "check", "false").await.unwrap_err(),
        naming.create_namespace(&context, &dev, info()).await.unwrap_err(),
        naming.update_namespace(&context, &dev, info()).await.unwrap_err(),
        naming.delete_namespace(&context, &dev).await.unwrap_err(),
    ] {
        assert_eq!(
            error.to_string(),
            "user:ann has no permission admin:write for cluster; an administrator gives it to a role with: muster permission add ROLE \
             'cluster' w"
        );
    }
    let context = request(&bed, WRITE, &[("cluster", "w")]);
    naming.set_switch(&context, "check", "false").await.unwrap();
}

async fn with_services(bed: &Testbed) {
    for (namespace, name) in [
        ("public", "a"),
        ("public", "b"),
        ("dev", "a"),
        ("dev", "b"),
        ("prod", "a"),
    ] {
        let (s, one) = (service_in(namespace, "g", name), instance("h:1", Kind::Ephemeral));
        bed.naming.publish(&bed.context(), ONE, &s, vec![one]).unwrap();
    }
}

fn filter(namespace: &str) -> ServiceFilter {
    ServiceFilter {
        namespace: NamespaceId::parse(namespace).unwrap(),
        group: None,
    }
}

#[tokio::test]
async fn lists_contain_and_count_only_what_the_caller_may_read() {
    let bed = Testbed::start();
    with_services(&bed).await;
    let context = request(
        &bed,
        READ,
        &[("dev:*:*", "r"), ("public:g:naming/b", "rw"), ("prod:*:*", "w")],
    );
    let names = |namespace| {
        let page = bed.naming.services(&context, &filter(namespace), 0, 10)?;
        assert_eq!(page.total, page.services.len());
        Ok(page.services.iter().map(|s| s.name().to_string()).collect::<Vec<_>>())
    };
    assert_eq!(names("dev"), Ok(vec!["a".to_owned(), "b".to_owned()]));
    assert_eq!(names("public"), Ok(vec!["b".to_owned()]));
    assert!(matches!(names("prod"), Err(Error::Denied { .. })));
    let of = |id, services| (NamespaceId::parse(id).unwrap(), services);
    assert_eq!(bed.naming.namespaces(&context), Ok(vec![of("dev", 2), of("public", 1)]));
    let listed = bed.naming.list_namespaces(&context).unwrap();
    assert_eq!(
        listed.keys().map(NamespaceId::as_str).collect::<Vec<_>>(),
        ["dev", "public"]
    );
    assert_eq!(bed.naming.published_by(&context, ONE).len(), 3);
    let nobody = request(&bed, READ, &[("cluster", "rw")]);
    assert!(matches!(bed.naming.namespaces(&nobody), Err(Error::Denied { .. })));
}

#[tokio::test]
async fn an_endpoint_for_the_cluster_shows_all_services() {
    let bed = Testbed::start();
    with_services(&bed).await;
    let context = request(&bed, Access::Admin(Action::Read), &[("cluster", "r")]);
    assert_eq!(bed.naming.published_by(&context, ONE).len(), 5);
    assert!(bed.naming.snapshot(&context, &service("s")).is_ok());
}

/// Permissions that a test changes.
struct Changing {
    changes: watch::Sender<u64>,
    permissions: Mutex<Option<Arc<Permissions>>>,
}

impl Rights for Changing {
    fn permissions(&self, _: &Principal) -> Option<Arc<Permissions>> {
        self.permissions.lock().clone()
    }

    fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    fn record(&self, _: &Context, _: Access, _: Resource<'_>) {}
}

#[tokio::test(start_paused = true)]
async fn pushes_end_with_the_right_and_go_on_when_it_is_back_or_after_a_new_login_if_the_token_was_revoked() {
    let everything = [("public:*:*", "r")];
    let rights = Arc::new(Changing {
        changes: watch::Sender::new(0),
        permissions: Mutex::new(Some(allowed(&everything))),
    });
    let bed = Testbed::start_with(Parts {
        clock: Clock::manual(1_700_000_000_000),
        rights: Some(rights.clone()),
        ..Parts::default()
    });
    let s = service("s");
    let context = request(&bed, READ, &everything);
    bed.naming
        .subscribe(&context, subscription_of(ONE, &s), info())
        .unwrap();
    let phases = [
        (Some(&everything[..]), true),
        (Some(&[]), false),
        (Some(&everything), true),
        (None, false),
        (Some(&everything), false),
    ];
    for (port, (permissions, is_pushed)) in (1..).zip(phases) {
        *rights.permissions.lock() = permissions.map(allowed);
        rights.changes.send_modify(|changes| *changes += 1);
        tokio::time::sleep(Duration::from_millis(100)).await;
        let one = instance(&format!("h:{port}"), Kind::Ephemeral);
        bed.naming.register(&bed.context(), &s, one).await.unwrap();
        // Nobody acknowledges the pushes, so the push service repeats them after 5 s.
        tokio::time::sleep(Duration::from_secs(6)).await;
        assert_eq!(!bed.pushes.take().is_empty(), is_pushed, "{permissions:?}");
    }
    let login = Caller {
        principal: info().principal,
        permissions: allowed(&everything),
    };
    // In the first round, the right was removed after the request with this login had come.
    for (permissions, is_pushed) in [(&everything[..0], false), (&everything[..], true)] {
        *rights.permissions.lock() = Some(allowed(permissions));
        bed.naming.renew_login(ONE, &login);
        tokio::time::sleep(Duration::from_secs(6)).await;
        assert_eq!(!bed.pushes.take().is_empty(), is_pushed, "{permissions:?}");
    }
}

/// Refuses nothing and records missing permissions.
#[derive(Default)]
struct Observer(Mutex<Vec<String>>);

impl Rights for Observer {
    fn permissions(&self, _: &Principal) -> Option<Arc<Permissions>> {
        Some(allowed(&[]))
    }

    fn changes(&self) -> watch::Receiver<u64> {
        watch::channel(0).1
    }

    fn only_observes(&self) -> bool {
        true
    }

    fn record(&self, context: &Context, access: Access, resource: Resource<'_>) {
        let record = format!("{} {access} {resource}", context.caller.principal);
        self.0.lock().push(record);
    }
}

#[tokio::test]
async fn an_observer_refuses_nothing_and_records_the_missing_permission() {
    let observer = Arc::new(Observer::default());
    let bed = Testbed::start_with(Parts {
        rights: Some(observer.clone()),
        ..Parts::default()
    });
    with_services(&bed).await;
    let context = request(&bed, READ, &[("public:g:naming/a", "r")]);
    let page = bed.naming.services(&context, &filter("public"), 0, 10).unwrap();
    assert_eq!(page.total, 2);
    let s = service_in("dev", "g", "a");
    bed.register(&context, &s, "h:1", Kind::Ephemeral).await;
    let (by_hand, dev) = (instance("h:2", Kind::Ephemeral), NamespaceId::parse("dev").unwrap());
    bed.naming.register_by_operator(&context, &s, by_hand).await.unwrap();
    let named = NamespaceInfo {
        name: "Development".to_owned(),
        description: String::new(),
    };
    let renamed = bed.naming.update_namespace(&context, &dev, named).await;
    assert_eq!(renamed, Err(Error::NamespaceNotFound(dev)));
    let recorded = std::mem::take(&mut *observer.0.lock());
    assert_eq!(
        recorded,
        [
            "user:ann naming:read public:g:naming/b",
            "user:ann naming:write dev:g:naming/a",
            "user:ann naming:write dev:g:naming/a",
            "user:ann admin:write cluster",
        ]
    );
}

#[tokio::test]
async fn operators_can_see_who_has_changed_a_service_or_an_instance() {
    let auditor = Arc::new(Auditor::default());
    let bed = Testbed::start_with(Parts {
        rights: Some(auditor.clone()),
        ..Parts::default()
    });
    let (naming, s, h) = (&bed.naming, service("s"), key("h:1"));
    let context = request(&bed, WRITE, &[("public:*:naming/s", "rw")]);
    let settings = ServiceSettings::default;
    naming.create_service(&context, &s, settings()).await.unwrap();
    naming.update_service(&context, &s, settings()).await.unwrap();
    let (cluster, of_cluster) = (ClusterName::default_cluster(), ClusterSettings::default());
    naming.set_cluster(&context, &s, &cluster, of_cluster).await.unwrap();
    bed.register(&context, &s, "h:1", Kind::Ephemeral).await;
    assert!(naming.delete_service(&context, &s).await.is_err());
    // The second time, it is disabled already.
    for _ in 0..2 {
        let edit = InstanceEdit {
            enabled: Some(false),
            ..InstanceEdit::default()
        };
        naming.edit(&context, &s, &h, None, edit).await.unwrap();
    }
    naming.deregister(&context, &s, &h, Kind::Ephemeral).await.unwrap();
    let stranger = request(&bed, WRITE, &[]);
    assert!(naming.delete_service(&stranger, &s).await.is_err());
    naming.delete_service(&context, &s).await.unwrap();
    // The client cancels the request.
    drop(naming.audit(&context, AuditAction::ChangeService, Resource::Service(&s)));
    assert_eq!(
        auditor.take(),
        [
            "user:ann: create service public:DEFAULT_GROUP:naming/s: done",
            "user:ann: change service public:DEFAULT_GROUP:naming/s: done",
            "user:ann: change health check DEFAULT of public:DEFAULT_GROUP:naming/s to TCP: done",
            "user:ann: delete service public:DEFAULT_GROUP:naming/s: failed",
            "user:ann: change instance h:1 of public:DEFAULT_GROUP:naming/s: done",
            "user:ann: delete service public:DEFAULT_GROUP:naming/s: done",
            "user:ann: change service public:DEFAULT_GROUP:naming/s: failed",
        ]
    );
}

#[tokio::test]
async fn operators_can_see_who_has_registered_or_deregistered_an_instance_by_hand() {
    let auditor = Arc::new(Auditor::default());
    let bed = Testbed::start_with(Parts {
        rights: Some(auditor.clone()),
        ..Parts::default()
    });
    let (naming, s, h) = (&bed.naming, service("s"), key("h:1"));
    let context = request(&bed, WRITE, &[("public:*:naming/s", "rw")]);
    let one = || instance("h:1", Kind::Persistent);
    naming.register_by_operator(&context, &s, one()).await.unwrap();
    bed.set_leader(false);
    let edit = InstanceEdit {
        enabled: Some(false),
        ..InstanceEdit::default()
    };
    assert!(naming.edit(&context, &s, &h, None, edit).await.is_err());
    let deregister = || naming.deregister_by_operator(&context, &s, &h, Kind::Persistent);
    assert!(deregister().await.is_err());
    bed.set_leader(true);
    deregister().await.unwrap();
    let stranger = request(&bed, WRITE, &[]);
    assert!(naming.register_by_operator(&stranger, &s, one()).await.is_err());
    assert_eq!(
        auditor.take(),
        [
            "user:ann: register instance h:1 of public:DEFAULT_GROUP:naming/s: done",
            "user:ann: change instance h:1 of public:DEFAULT_GROUP:naming/s: failed",
            "user:ann: deregister instance h:1 of public:DEFAULT_GROUP:naming/s: failed",
            "user:ann: deregister instance h:1 of public:DEFAULT_GROUP:naming/s: done",
        ]
    );
}
