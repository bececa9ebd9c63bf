//! What happens on a bad day. Each episode begins and ends with equal sides.

use super::clients::{GROUP, Place};
use super::items::{self, Change, ITEMS};
use super::stage::Stage;
use super::wire::{Weather, source};
use anyhow::{Context, ensure};
use muster_admin_model::migration::Side;
use muster_link::GrpcTls;
use muster_model::MemberId;
use muster_naming::RestorePolicy;
use muster_testkit::nacos::{Accounts, Database, RaftData};
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::sleep;

pub const EPISODES: [&str; 12] = [
    "busy",
    "slow",
    "failing",
    "overloaded",
    "reader-killed",
    "reader-cut",
    "nacos-restarted",
    "nacos-restored",
    "nacos-emptied",
    "nacos-purged",
    "muster-restored",
    "there-and-back",
];

type AccountChange = fn(&mut Accounts);

pub(super) async fn wait(seconds: u64) {
    sleep(Duration::from_secs(seconds)).await;
}

impl Stage {
    pub(super) async fn play(&self, episode: &str) -> anyhow::Result<()> {
        match episode {
            "busy" => self.write_for(15).await,
            "slow" => self.during(Weather::Slow, 20).await,
            "failing" => self.during(Weather::Failing(20 + self.below(200)), 20).await,
            "overloaded" => {
                self.during(Weather::Failing(300), 5).await;
                self.during(Weather::Failing(1_000), 2).await;
                self.during(Weather::Failing(50), 1 + self.below(3)).await;
                self.during(Weather::Silent, 60).await;
            }
            "reader-killed" | "reader-cut" => self.lose_reader(episode == "reader-killed").await,
            "nacos-restarted" => {
                self.write_for(3).await;
                let data = self.remote().nacos.lock().raft_data();
                self.restart_nacos(data).await;
                self.write_for(5).await;
            }
            "nacos-restored" | "nacos-emptied" => self.restore_nacos(episode == "nacos-emptied").await?,
            "nacos-purged" => self.restore_purged_rows().await?,
            "muster-restored" => self.restore_muster().await?,
            "there-and-back" => self.move_there_and_back().await?,
            case => self.play_case(case).await?,
        }
        self.settle_and_decide().await?;
        if !self.nacos_lists.load(Ordering::Relaxed) {
            // The link registers its copies again.
            wait(10).await;
            self.nacos_lists.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    async fn during(&self, weather: Weather, seconds: u64) {
        *self.remote().weather.lock() = weather;
        self.nacos_lists.store(false, Ordering::Relaxed);
        self.write_for(seconds).await;
        *self.remote().weather.lock() = Weather::Calm;
    }

    async fn lose_reader(&self, is_killed: bool) {
        self.write_for(3).await;
        let node = self.nodes.lock().remove(&1).expect("it runs");
        match is_killed {
            true => self.cluster.kill(1, &node).await,
            false => self.cluster.network.isolate(MemberId(1)),
        }
        self.write_for(5 + self.below(10)).await;
        self.cluster.network.heal();
        let node = match is_killed {
            true => self.cluster.start(1, Arc::default()).await,
            false => node,
        };
        self.write_for(5).await;
        self.nodes.lock().insert(1, node);
    }

    async fn restart_nacos(&self, data: RaftData) {
        self.nacos_lists.store(false, Ordering::Relaxed);
        *self.remote().weather.lock() = Weather::Failing(1_000);
        wait(3).await;
        self.remote().nacos.lock().restart(data);
        *self.remote().weather.lock() = Weather::Calm;
    }

    /// Changes, removes and adds some items since a backup.
    async fn go_on(&self) -> anyhow::Result<()> {
        self.write_for(8).await;
        self.settle_and_decide().await
    }

    async fn restore_nacos(&self, is_emptied: bool) -> anyhow::Result<()> {
        let (mut database, data) = {
            let nacos = self.remote().nacos.lock();
            (nacos.database.clone(), nacos.raft_data())
        };
        self.go_on().await?;
        if is_emptied {
            let accounts = std::mem::replace(&mut database, Database::new()).accounts;
            database.accounts = accounts;
        }
        let before = self.values(Side::Muster);
        let at_nacos = self.values(Side::Nacos);
        self.remote().nacos.lock().database = database;
        // A deployment publishes one that has gone back, before the link has looked.
        let (restored, item) = (self.values(Side::Nacos), ITEMS[3 + self.below(2) as usize]);
        if !at_nacos[&item].is_empty() && restored[&item] != at_nacos[&item] {
            self.write(item, Side::Nacos, Change::Content).await;
        }
        if self.below(2) == 0 {
            self.restart_nacos(data).await;
        }
        self.check_untouched(Side::Muster, &before).await
    }

    /// The backup has rows of the history that Nacos had removed before the link began.
    async fn restore_purged_rows(&self) -> anyhow::Result<()> {
        let (item, link) = (ITEMS[3], &self.own.link);
        self.muster_lists.store(false, Ordering::Relaxed);
        self.nacos_lists.store(false, Ordering::Relaxed);
        link.finish(true).await?;
        self.write(item, Side::Nacos, Change::Content).await;
        if self.below(2) == 0 {
            self.remote().nacos.lock().database.purge_history();
            self.write(item, Side::Nacos, Change::Content).await;
        }
        let backup = self.remote().nacos.lock().database.clone();
        wait(1).await;
        self.write(item, Side::Nacos, Change::Content).await;
        self.remote().nacos.lock().database.purge_history();
        link.start(source(), GrpcTls::AsHttp, &self.request()).await?;
        self.settle_and_decide().await?;
        wait(3).await;
        self.muster_lists.store(true, Ordering::Relaxed);
        let before = self.values(Side::Muster);
        self.remote().nacos.lock().database = backup;
        if self.below(2) == 0 {
            self.write(item, Side::Nacos, Change::Content).await;
        }
        self.check_untouched(Side::Muster, &before).await
    }

    async fn restore_muster(&self) -> anyhow::Result<()> {
        let saved = self.own.core.persistent.saved();
        self.go_on().await?;
        let (before, core, context) = (self.values(Side::Nacos), &self.own.core, self.cluster.context());
        let signature = core
            .configs
            .prepare_restore(&context, &saved, RestorePolicy::Overwrite)?;
        let restoring = async {
            let restored = core
                .naming
                .restore_state(&context, &saved, RestorePolicy::Overwrite, &signature)
                .await;
            // A large one takes time.
            wait(self.below(3)).await;
            restored
        };
        self.own.link.during_restore(context.deadline, restoring).await??;
        self.check_untouched(Side::Nacos, &before).await
    }

    async fn check_untouched(&self, side: Side, before: &super::stage::Values) -> anyhow::Result<()> {
        let report = self.settle().await?;
        let now = self.values(side);
        ensure!(
            now == *before,
            "a restore does not reach the other side: {side:?} has {now:?} instead of {before:?}"
        );
        self.decide(&report).await
    }

    /// Lets the address of all clients lead to one side, and asks those at the other one to move.
    pub(super) async fn move_all(&self, to: Side) -> anyhow::Result<()> {
        let from = if to == Side::Muster { Side::Nacos } else { Side::Muster };
        self.clients.0.lock().iter_mut().for_each(|client| client.leads_to = to);
        for service in ["web".to_owned(), format!("{GROUP}@@shop")] {
            let ids = self.own.link.clients_of(from, service).await?;
            let moved = self
                .own
                .link
                .move_clients(to, ids.clone())
                .await
                .context("clients move")?;
            ensure!(moved.moved == ids.len(), "clients move: {moved:?}");
        }
        let has_moved = |place: &Place| {
            matches!(
                (place, to),
                (Place::Muster(_), Side::Muster) | (Place::Nacos(_), Side::Nacos)
            )
        };
        wait(3).await;
        ensure!(
            self.clients.0.lock().iter().all(|client| has_moved(&client.place)),
            "clients move: some have stayed"
        );
        Ok(())
    }

    async fn move_there_and_back(&self) -> anyhow::Result<()> {
        if self.remote().nacos.lock().has_grpc() {
            self.move_all(Side::Muster).await?;
            // Nacos forgets an edit after a minute.
            wait([2, 50, 62, 135][self.below(4) as usize]).await;
            self.move_all(Side::Nacos).await?;
            wait(70).await;
        }
        Ok(())
    }

    /// Ends the migration. After each change at Nacos it asks at once whether it is safe.
    pub(super) async fn finish(&self) -> anyhow::Result<()> {
        // After a restore, Nacos uses ids of its history again. So a new configuration can look like one that has returned.
        for item in ITEMS {
            self.write(item, Side::Nacos, Change::Content).await;
        }
        self.settle_and_decide().await?;
        if self.remote().nacos.lock().has_grpc() {
            self.move_all(Side::Muster).await?;
        } else {
            let left: Vec<_> = self
                .clients
                .0
                .lock()
                .extract_if(.., |client| client.leads_to == Side::Nacos)
                .collect();
            left.iter()
                .for_each(|client| client.write(self.remote(), "DELETE", true));
        }
        self.until_safe().await?;
        for item in ITEMS {
            self.write(item, Side::Nacos, Change::Details).await;
            self.until_safe().await?;
        }
        let (mut form, threshold) = (items::service_form("db"), self.below(4) as f32 / 4.0 + 0.25);
        let text = threshold.to_string();
        form.push(("protectThreshold", &text));
        self.remote().ask("PUT", "/v1/ns/service", &form);
        self.remote().ask(
            "POST",
            "/v1/cs/configs",
            &[
                ("tenant", "dev"),
                ("group", GROUP),
                ("dataId", "d"),
                ("content", "beta"),
                ("betaIps", "127.2.0.1"),
            ],
        );
        self.until_safe().await?;
        let (core, context) = (&self.own.core, self.cluster.context());
        let settings = core
            .persistent
            .service(&items::service())
            .map(|it| it.settings.protect_threshold);
        ensure!(
            settings == Some(threshold),
            "safe is true: the threshold is {settings:?}"
        );
        let grays = core
            .configs
            .grays(&context, &ITEMS[3].key().expect("a configuration"))?;
        ensure!(grays.len() == 1, "safe is true: the beta release is missing");
        self.restore_beta_and_settings().await?;
        self.change_accounts().await?;
        if self.below(2) == 0 {
            self.switch_off().await;
        }
        // The end of the link takes the copies out of Nacos, which has no clients any more.
        self.nacos_lists.store(false, Ordering::Relaxed);
        self.own.link.finish(false).await.context("a safe link can be removed")
    }

    async fn restore_beta_and_settings(&self) -> anyhow::Result<()> {
        let (core, link, saved) = (&self.own.core, &self.own.link, self.own.core.persistent.saved());
        let mut form = items::service_form("db");
        form.push(("protectThreshold", "0.125"));
        self.remote().ask("PUT", "/v1/ns/service", &form);
        self.remote().ask(
            "DELETE",
            "/v1/cs/configs",
            &[("tenant", "dev"), ("group", GROUP), ("dataId", "d"), ("beta", "true")],
        );
        self.until_safe().await?;
        let context = self.cluster.context();
        let signature = core
            .configs
            .prepare_restore(&context, &saved, RestorePolicy::Overwrite)?;
        let restoring = core
            .naming
            .restore_state(&context, &saved, RestorePolicy::Overwrite, &signature);
        link.during_restore(context.deadline, restoring).await??;
        let report = self.settle().await?;
        let named: Vec<_> = report.undecided.iter().map(|it| (&*it.state, &*it.name)).collect();
        let names = named.iter().map(|it| it.1);
        ensure!(
            names.eq(["beta/dev/G/d", "settings/public/G@@db"]),
            "safe is true: after a restore, {named:?} are named"
        );
        link.resolve(Side::Nacos, &named, &self.request()).await?;
        let threshold = core
            .persistent
            .service(&items::service())
            .map(|it| it.settings.protect_threshold);
        let grays = core
            .configs
            .grays(&self.cluster.context(), &ITEMS[3].key().expect("a configuration"))?;
        ensure!(
            threshold == Some(0.125) && grays.is_empty(),
            "a decision is carried out: {threshold:?}, {grays:?}"
        );
        Ok(())
    }

    pub(super) async fn until_safe(&self) -> anyhow::Result<()> {
        let mut reasons = Vec::new();
        for _ in 0..60 {
            reasons = self.own.link.status().await?.reasons(|_| true);
            if reasons.is_empty() {
                self.own
                    .core
                    .persistent
                    .read_barrier(self.cluster.context().deadline)
                    .await?;
                let (muster, nacos) = (self.values(Side::Muster), self.values(Side::Nacos));
                ensure!(
                    muster == nacos,
                    "safe is true: muster has {muster:?}, and Nacos {nacos:?}"
                );
                return Ok(());
            }
            wait(1).await;
        }
        anyhow::bail!("it becomes safe: {reasons:?}")
    }

    async fn change_accounts(&self) -> anyhow::Result<()> {
        let changes: [(&str, AccountChange); 5] = [
            ("user/ann", |it| it.users.push(Accounts::user("ann", 1))),
            ("user/ann", |it| it.users[1] = Accounts::user("ann", 2)),
            ("user/ann", |it| {
                it.roles.push(json!({"username": "ann", "role": "apps"}))
            }),
            ("role/apps", |it| {
                it.permissions
                    .push(json!({"role": "apps", "resource": "*:*:*", "action": "r"}))
            }),
            ("user/ann", |it| it.users.truncate(1)),
        ];
        let (link, auth) = (&self.own.link, &self.own.core.auth);
        for (name, change) in changes {
            change(&mut self.remote().nacos.lock().database.accounts);
            let report = link.status().await?;
            let named: Vec<_> = report.undecided.iter().map(|it| &*it.name).collect();
            ensure!(
                named == [name] && link.finish(false).await.is_err(),
                "safe is true: {name} differs, and {named:?} are named"
            );
            link.resolve(Side::Nacos, &[(&report.undecided[0].state, name)], &self.request())
                .await?;
            self.until_safe().await?;
            let accounts = self.remote().nacos.lock().database.accounts.clone();
            let (users, grants) = (auth.users(&self.request())?, auth.grants(&self.request())?);
            let roles = |name: &str| accounts.roles.iter().filter(|it| it["username"] == name).count();
            let is_equal =
                users.len() == accounts.users.len() && users.iter().all(|it| it.roles.len() == roles(&it.name));
            ensure!(
                is_equal && grants.len() == accounts.permissions.len(),
                "safe is true: muster has {users:?} and {grants:?}"
            );
        }
        Ok(())
    }
}
