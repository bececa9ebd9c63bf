//! Episodes with a fixed course, about the servers and the database of Nacos.

use super::clients::{Client, GROUP};
use super::episodes::wait;
use super::items::{Change, ITEMS};
use super::members::{ALIAS, BALANCER, NAMES};
use super::stage::Stage;
use super::wire::{Weather, source};
use anyhow::ensure;
use muster_admin_model::migration::{MigrationPlan, MissingKind, NacosSource, Side};
use muster_link::GrpcTls;
use muster_naming::testing::service_in;
use muster_testkit::nacos::Accounts;
use serde_json::json;

fn has_note(plan: &MigrationPlan, words: &str) -> bool {
    plan.notes.iter().any(|note| note.contains(words))
}

impl Stage {
    async fn start_from(&self, from: &str, tls: GrpcTls) -> anyhow::Result<MigrationPlan> {
        let source = NacosSource {
            from: from.to_owned(),
            ..source()
        };
        let plan = self.own.link.start(source, tls, &self.request()).await?;
        wait(2).await;
        Ok(plan)
    }

    pub(super) async fn lose_database(&self) -> anyhow::Result<()> {
        *self.remote().weather.lock() = Weather::NoDatabase;
        self.write(ITEMS[3], Side::Muster, Change::Content).await;
        wait(20).await;
        let mut client = Client::new(9, Side::Nacos);
        client.service = "late";
        for (method, count) in [("POST", 1), ("DELETE", 0)] {
            client.write(self.remote(), method, true);
            wait(3).await;
            let list = self
                .own
                .core
                .naming
                .snapshot(&self.cluster.context(), &service_in("public", GROUP, "late"))?;
            ensure!(
                list.instances.len() == count,
                "instances need no database: {method} is not copied"
            );
        }
        let unread = self
            .own
            .link
            .status()
            .await?
            .reasons(|kind| kind == MissingKind::Unread);
        ensure!(!unread.is_empty(), "safe is true: the configurations count as read");
        *self.remote().weather.lock() = Weather::Calm;
        Ok(())
    }

    /// Nacos first refuses the copies and is then slow, so that [`Stage::watch_lists`] would see a gap between two connections.
    pub(super) async fn change_address(&self) -> anyhow::Result<()> {
        let refused = self.start_from("https://alias:8848", GrpcTls::AsHttp).await;
        ensure!(
            refused.is_err_and(|error| error.to_string().contains("--plain-grpc")),
            "only the operator switches TLS off"
        );
        *self.remote().weather.lock() = Weather::RefusingCopies;
        let plan = self.start_from("https://alias:8848", GrpcTls::Off).await?;
        ensure!(has_note(&plan, "gRPC without TLS"), "plain gRPC is named: {plan:?}");
        wait(15).await;
        *self.remote().weather.lock() = Weather::Slow;
        wait(25).await;
        *self.remote().weather.lock() = Weather::Calm;
        Ok(())
    }

    pub(super) async fn plan_with_pending_edit(&self) -> anyhow::Result<()> {
        for item in ITEMS {
            self.write(item, Side::Nacos, Change::Content).await;
        }
        self.settle_and_decide().await?;
        *self.remote().weather.lock() = Weather::FailingWith("dataId=d&search=accurate");
        self.write(ITEMS[3], Side::Muster, Change::Content).await;
        let plan = self.own.link.plan(source(), GrpcTls::AsHttp, &self.request()).await?;
        ensure!(
            has_note(&plan, "muster keeps") && !plan.changes_data(),
            "a pending edit stays: {plan:?}"
        );
        *self.remote().weather.lock() = Weather::Calm;
        Ok(())
    }

    pub(super) async fn plan_with_large_content(&self) -> anyhow::Result<()> {
        let content = "x".repeat(self.own.core.configs.limits().content_bytes_max + 1);
        let form = [("group", GROUP), ("dataId", "large"), ("content", &content)];
        self.remote().ask("POST", "/v1/cs/configs", &form);
        let plan = self.own.link.plan(source(), GrpcTls::AsHttp, &self.request()).await?;
        ensure!(has_note(&plan, "large: it has"), "a large content is named: {plan:?}");
        self.remote().ask("DELETE", "/v1/cs/configs", &form[..2]);
        wait(35).await;
        Ok(())
    }

    pub(super) async fn lose_members(&self) -> anyhow::Result<()> {
        let members = &self.remote().members;
        members.lock().is_cluster = true;
        let plan = self.start_from(BALANCER, GrpcTls::AsHttp).await?;
        ensure!(
            NAMES.iter().all(|name| has_note(&plan, name)),
            "the members are found: {plan:?}"
        );

        members.lock().dead = Some(NAMES[1]);
        let plan = self.own.link.plan(source(), GrpcTls::AsHttp, &self.request()).await?;
        ensure!(
            has_note(&plan, "second:8848 is down"),
            "a dead member is named: {plan:?}"
        );
        self.move_all(Side::Muster).await?;
        self.check_needed("a member is dead", 1).await?;
        members.lock().dead = None;
        members.lock().paused = Some(NAMES[1]);
        let report = self.own.link.status().await?;
        ensure!(
            (report.unknown_servers.len(), report.dead_servers) == (1, 0),
            "a member that pauses may have clients: {:?}",
            report.unknown_servers
        );
        members.lock().paused = None;
        self.until_safe().await?;

        let is_v3 = self.remote().nacos.lock().is_v3();
        *self.remote().weather.lock() = Weather::FailingWith(if is_v3 { "config/listener" } else { "configWatchers" });
        ensure!(
            self.own.link.finish(false).await.is_err(),
            "safe is true: the listeners are unknown"
        );
        *self.remote().weather.lock() = Weather::Calm;

        members.lock().listener = Some("127.3.0.1");
        self.check_needed("a client listens over HTTP", 1).await?;
        members.lock().hidden = Some(NAMES[0]);
        for _ in 0..20 {
            let unknown = self.own.link.status().await?.unknown_servers.concat();
            ensure!(
                unknown.contains("nacos:8848 does not answer"),
                "safe is true: a load balancer counts as a member: {unknown}"
            );
        }
        members.lock().listener = None;
        self.start_from(ALIAS, GrpcTls::AsHttp).await?;
        self.until_safe().await?;
        members.lock().hidden = None;
        wait(20).await;
        Ok(())
    }

    pub(super) async fn lose_standalone_server(&self) -> anyhow::Result<()> {
        self.move_all(Side::Muster).await?;
        self.start_from(&NAMES[..2].join(","), GrpcTls::AsHttp).await?;
        self.remote().members.lock().paused = Some(NAMES[1]);
        self.check_needed("a standalone server is silent", 3).await?;
        self.remote().members.lock().paused = None;
        self.until_safe().await
    }

    pub(super) async fn resolve_with_bad_user(&self) -> anyhow::Result<()> {
        let rows = [
            json!({"username": "plain", "password": "secret"}),
            Accounts::user("zoe", 1),
        ];
        self.remote().nacos.lock().database.accounts.users.extend(rows);
        let link = &self.own.link;
        let undecided = link.status().await?.undecided;
        let given: Vec<_> = undecided.iter().map(|it| (&*it.state, &*it.name)).collect();
        let resolved = link.resolve(Side::Nacos, &given, &self.request()).await;
        wait(2).await;
        let left = link.status().await?.undecided;
        ensure!(
            resolved.is_err() && matches!(&left[..], [only] if only.name == "user/plain"),
            "a user without a hash holds up no other: {left:?}"
        );
        self.remote().nacos.lock().database.accounts.users.truncate(1);
        let deleted = &link.status().await?.undecided[0];
        link.resolve(Side::Nacos, &[(&deleted.state, &deleted.name)], &self.request())
            .await?;
        Ok(())
    }

    async fn check_needed(&self, why: &str, times: usize) -> anyhow::Result<()> {
        let is_about_clients = |kind| matches!(kind, MissingKind::Clients | MissingKind::UnknownClients);
        for _ in 0..times {
            let reasons = self.own.link.status().await?.reasons(is_about_clients);
            ensure!(!reasons.is_empty(), "safe is true: {why}");
        }
        Ok(())
    }
}
