//! Episodes with a fixed course, about the servers and the database of Nacos.

use super::clients::{Client, GROUP};
use super::episodes::wait;
use super::items::{Change, ITEMS};
use super::members::{BALANCER, NAMES};
use super::stage::Stage;
use super::wire::{Weather, source};
use anyhow::ensure;
use muster_admin_model::migration::{MigrationPlan, MissingKind, NacosSource, Side};
use muster_naming::testing::service_in;

fn has_note(plan: &MigrationPlan, words: &str) -> bool {
    plan.notes.iter().any(|note| note.contains(words))
}

impl Stage {
    async fn start_from(&self, from: &str) -> anyhow::Result<MigrationPlan> {
        let source = NacosSource {
            from: from.to_owned(),
            ..source()
        };
        let plan = self.own.link.start(source, &self.request()).await?;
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

    /// Nacos is slow, so that [`Stage::watch_lists`] would see a gap between two connections.
    pub(super) async fn change_address(&self) -> anyhow::Result<()> {
        *self.remote().weather.lock() = Weather::Slow;
        let plan = self.start_from("https://alias:8848").await?;
        ensure!(has_note(&plan, "only without TLS"), "plain gRPC is named: {plan:?}");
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
        let plan = self.own.link.plan(source(), &self.request()).await?;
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
        let plan = self.own.link.plan(source(), &self.request()).await?;
        ensure!(has_note(&plan, "large: it has"), "a large content is named: {plan:?}");
        self.remote().ask("DELETE", "/v1/cs/configs", &form[..2]);
        wait(35).await;
        Ok(())
    }

    pub(super) async fn lose_members(&self) -> anyhow::Result<()> {
        let members = &self.remote().members;
        members.lock().is_cluster = true;
        let plan = self.start_from(BALANCER).await?;
        ensure!(
            NAMES.iter().all(|name| has_note(&plan, name)),
            "the members are found: {plan:?}"
        );

        members.lock().dead = Some(NAMES[1]);
        let plan = self.own.link.plan(source(), &self.request()).await?;
        ensure!(
            has_note(&plan, "second:8848 is down"),
            "a dead member is named: {plan:?}"
        );
        self.move_all(Side::Muster).await?;
        self.check_needed("a member is dead", 1).await?;
        members.lock().dead = None;
        self.until_safe().await?;

        members.lock().listener = Some("127.3.0.1");
        self.check_needed("a client listens over HTTP", 1).await?;
        members.lock().listener = None;

        let client = self.remote().nacos.lock().connect("127.3.0.1", "reports");
        members.lock().hidden = Some(NAMES[0]);
        self.check_needed("a client is behind the load balancer", 40).await?;
        members.lock().hidden = None;
        self.remote().nacos.lock().disconnect(&client);
        wait(20).await;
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
