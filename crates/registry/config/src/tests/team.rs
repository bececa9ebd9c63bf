//! A store with people who have roles.

use super::{Rig, draft, key, store_with};
use crate::{
    ConfigPattern, Entry, Error, Expect, Limits, Protection, ROLLOUT, RollbackTarget, Rule, Store, WriteMode,
    WriteOptions,
};
use muster_access::{Context, Rights};
use muster_model::{Access, Action, Caller, Permission, Permissions, Principal, Resource};
use muster_naming::testing::{Parts, Testbed};
use std::cell::Cell;
use std::sync::Arc;
use tokio::sync::watch;

thread_local! {
    pub(super) static AUDITED_FAILURES: Cell<usize> = const { Cell::new(0) };
}

/// ann and bob are `leads`, and dashboard is one of the `robots`. root is an administrator, guest reads only `a`, and all others write.
struct Team;

impl Rights for Team {
    fn permissions(&self, principal: &Principal) -> Option<Arc<Permissions>> {
        let only = |pattern, action| Permissions::new(false, vec![Permission::parse(pattern, action).unwrap()]);
        Some(Arc::new(match principal.user() {
            Some("root") => Permissions::all(),
            Some("guest") => only("*:*:config/a", "r"),
            _ => only("*:*:*", "rw"),
        }))
    }

    fn roles(&self, principal: &Principal) -> Vec<String> {
        match (principal, principal.user()) {
            (Principal::Bearer(bearer), _) => self.roles(&bearer.subject),
            (_, Some("ann" | "bob")) => vec!["leads".to_owned()],
            (_, Some("dashboard")) => vec!["robots".to_owned()],
            _ => Vec::new(),
        }
    }

    fn is_role_given(&self, role: &str) -> bool {
        matches!(role, "leads" | "robots")
    }

    fn is_enforced(&self) -> bool {
        true
    }

    fn changes(&self) -> watch::Receiver<u64> {
        watch::channel(0).1
    }

    fn record(&self, _: &Context, _: Access, _: Resource<'_>) {}

    fn record_change(&self, _: &Context, _: &str, _: &str, is_done: bool) {
        AUDITED_FAILURES.set(AUDITED_FAILURES.get() + usize::from(!is_done));
    }
}

pub(super) fn protection(id: &str) -> Protection {
    Protection {
        pattern: ConfigPattern::parse(&format!("*:*:config/{id}")).unwrap(),
        reviewers: "leads".to_owned(),
        exempt: vec!["robots".to_owned()],
    }
}

impl Rig {
    /// A cluster whose other member knows `level`.
    pub(super) fn empty_team() -> Self {
        let bed = Testbed::start_with(Parts {
            rights: Some(Arc::new(Team)),
            ..Parts::default()
        });
        bed.group.log.set_members(Vec::new());
        let store = store_with(&bed, Limits::default());
        Self { bed, store }
    }

    /// A cluster in which `a` has this content, and nothing is protected.
    pub(super) async fn team(content: &str) -> Self {
        let rig = Self::empty_team();
        rig.bed
            .persistent
            .finish_upgrade(rig.bed.context().deadline)
            .await
            .unwrap();
        rig.set_as("app", "a", content).await.unwrap();
        rig
    }

    pub(super) fn by(&self, user: &str) -> Context {
        self.by_principal(Principal::User(user.into()))
    }

    pub(super) fn by_principal(&self, principal: Principal) -> Context {
        let permissions = Team.permissions(&principal).unwrap();
        Context {
            caller: Arc::new(Caller { principal, permissions }),
            access: Access::Naming(Action::Read),
            ..self.bed.context()
        }
    }

    pub(super) fn in_mode(&self, mode: WriteMode) -> Store {
        let options = WriteOptions {
            mode,
            note: "why".to_owned(),
            forces_promotion: true,
            consents: muster_model::Consent::ALL.into(),
            ..WriteOptions::default()
        };
        self.store.with_options(options).unwrap()
    }

    pub(super) async fn protect(&self, id: &str) {
        self.store.protect(&self.by("root"), &protection(id)).await.unwrap();
    }

    pub(super) async fn set_as(&self, user: &str, id: &str, content: &str) -> Result<(), Error> {
        self.store
            .publish(&self.by(user), &key(id), &draft(content), Expect::Any)
            .await
            .map(drop)
    }

    pub(super) async fn propose(&self, user: &str, id: &str, content: &str) -> Result<String, Error> {
        let store = self.in_mode(WriteMode::Propose);
        store
            .publish(&self.by(user), &key(id), &draft(content), Expect::Any)
            .await?;
        Ok(store.submit(&self.by(user)).await?.expect("it changes something"))
    }

    pub(super) async fn approve(&self, user: &str, id: &str, percent: Option<u8>) -> Result<(), Error> {
        self.store.approve(&self.by(user), id, "", percent).await.map(drop)
    }

    /// Lets ann propose a content of `a`, and bob approve it.
    pub(super) async fn review(&self, content: &str, percent: Option<u8>) {
        let id = self.propose("ann", "a", content).await.unwrap();
        self.approve("bob", &id, percent).await.unwrap();
    }

    pub(super) async fn app_rolls_back(&self, target: RollbackTarget) -> Result<(), Error> {
        self.store
            .rollback(&self.by("app"), &key("a"), target, Expect::Any, None)
            .await
            .map(drop)
    }

    pub(super) async fn app_shares(&self, percent: u8) -> Result<(), Error> {
        self.store
            .set_rule(&self.by("app"), &key("a"), ROLLOUT, Rule::Share(percent))
            .await
    }

    /// With force, if that is needed.
    pub(super) async fn app_promotes(&self) -> Result<(), Error> {
        self.in_mode(WriteMode::Publish)
            .promote(&self.by("app"), &key("a"), ROLLOUT)
            .await
            .map(drop)
    }

    pub(super) fn main_of(&self, id: &str) -> Entry {
        self.store.query(&self.by("root"), &key(id)).unwrap().unwrap()
    }
}
