//! Episodes with a fixed course. No seed draws them: a test names each one.

use super::clients::GROUP;
use super::episodes::wait;
use super::items::{self, Change, ITEMS, Item};
use super::stage::Stage;
use super::wire::{Weather, source};
use anyhow::{bail, ensure};
use futures_util::future::try_join_all;
use muster_admin_model::migration::{MissingKind, Side};
use muster_config::{Expect, Gray, Review};
use muster_link::GrpcTls;
use muster_model::{Caller, ConfigDraft, ConfigKey, Kind, MemberId, Principal, ServiceSettings};
use muster_naming::testing::{instance, key, service_in};
use muster_persistent::{PROTECTIONS, Transaction};
use serde_json::json;
use std::sync::atomic::Ordering;
use std::time::Duration;

const WITH_BETA: Item = ITEMS[4];

fn draft(content: &str) -> ConfigDraft {
    ConfigDraft {
        content: content.to_owned(),
        ..ConfigDraft::default()
    }
}

impl Stage {
    pub(super) async fn play_case(&self, case: &str) -> anyhow::Result<()> {
        match case {
            "cut-off" => self.finish_while_cut_off().await,
            "failed-and-off" => self.finish_after_failures().await,
            "beta-lost" => self.lose_beta(false).await,
            "beta-lost-unread" => self.lose_beta(true).await,
            "beta-unwatched" => self.change_beta_unwatched().await,
            "accounts-unread" => self.fail_accounts().await,
            "instance-differs" => self.plan_with_difference().await,
            "both-edited" => self.edit_beta_and_settings().await,
            "large-restore" => self.restore_many().await,
            "long-restore" => self.ask_during_restore().await,
            "conflicts" => self.keep_conflicts().await,
            "beta-stopped" => self.stop_beta_among_many().await,
            "empty-namespace" => self.register_without_namespace().await,
            "route-fails" => self.start_without_history().await,
            "no-database" => self.lose_database().await,
            "other-address" => self.change_address().await,
            "pending-edit" => self.plan_with_pending_edit().await,
            "too-large" => self.plan_with_large_content().await,
            "standalone" => self.lose_standalone_server().await,
            "bad-user" => self.resolve_with_bad_user().await,
            "members" => self.lose_members().await,
            "protected" => self.copy_into_protection().await,
            _ => bail!("there is no such episode"),
        }
    }

    async fn copy_into_protection(&self) -> anyhow::Result<()> {
        self.settle_and_decide().await?;
        let core = &self.own.core;
        // This node has no logins, so nobody could set the protection.
        let protection = Transaction::put_if(format!("{PROTECTIONS}*:*:config/*"), None, "".into());
        core.persistent
            .transact(protection, self.cluster.context().deadline)
            .await?;
        self.write(ITEMS[0], Side::Nacos, Change::Content).await;
        self.settle().await?;
        let copy = core
            .configs
            .query(&self.cluster.context(), &ConfigKey::parse("public", GROUP, "a")?)?;
        ensure!(
            copy.and_then(|it| it.review) == Some(Review::NacosCopy),
            "the copy is not marked"
        );
        let pattern = muster_config::ConfigPattern::parse("*:*:config/*").expect("it is valid");
        let mut administrator = self.cluster.context();
        administrator.caller = Caller {
            principal: Principal::User("root".into()),
            ..Caller::unrestricted()
        }
        .into();
        Ok(core.configs.unprotect(&administrator, &pattern).await?)
    }

    async fn keep_conflicts(&self) -> anyhow::Result<()> {
        let (item, link) = (ITEMS[3], &self.own.link);
        self.write(item, Side::Nacos, Change::Content).await;
        self.settle_and_decide().await?;
        for change in [Change::Content, |_| Change::Removal] {
            self.switch_off().await;
            self.write(item, Side::Muster, change).await;
            self.write(item, Side::Nacos, Change::Content).await;
            *self.remote().weather.lock() = Weather::Calm;
            self.settle().await?;
        }
        self.write(item, Side::Nacos, Change::Content).await;
        let mut kept = Vec::new();
        for conflict in self.settle().await?.conflicts {
            let sides = link.difference(&conflict.name).await?;
            ensure!(
                sides.nacos.changed_ms.is_some() && sides.muster.changed_ms.is_some(),
                "a conflict has times: {sides:?}"
            );
            ensure!(
                sides.nacos.text.is_some() && sides.nacos.text != sides.muster.text,
                "a conflict has both sides: {sides:?}"
            );
            kept.push(sides.muster.text.is_some());
        }
        kept.sort_unstable();
        ensure!(
            kept == [false, true],
            "a lost removal and a lost edit stay named: {kept:?}"
        );
        self.settle_and_decide().await?;
        ensure!(link.status().await?.conflicts.is_empty(), "a resolved conflict ends");
        Ok(())
    }

    async fn stop_beta_among_many(&self) -> anyhow::Result<()> {
        let name = |id| {
            [
                ("tenant", "dev"),
                ("group", GROUP),
                ("dataId", id),
                ("content", "x"),
                ("beta", "true"),
            ]
        };
        let ids: Vec<_> = (0..60).map(|number| format!("many-{number}")).collect();
        for id in &ids {
            self.remote().ask("POST", "/v1/cs/configs", &name(id)[..4]);
        }
        self.write(WITH_BETA, Side::Nacos, Change::Content).await;
        let key = WITH_BETA.key().expect("a configuration");
        let betas = || anyhow::Ok(self.own.core.configs.grays(&self.cluster.context(), &key)?.len());
        for _ in 0..2 {
            self.publish_beta_at_nacos();
            self.write(WITH_BETA, Side::Nacos, Change::Content).await;
            self.settle_and_decide().await?;
            wait(2).await;
            ensure!(betas()? == 1, "the beta release is copied");
            self.remote().ask("DELETE", "/v1/cs/configs", &name(WITH_BETA.id()));
            wait(4).await;
            ensure!(betas()? == 0, "the end of a beta release arrives within seconds");
        }
        Ok(())
    }

    /// As nacos-sdk-python 2 does.
    async fn register_without_namespace(&self) -> anyhow::Result<()> {
        let (nacos, naming) = (&self.remote().nacos, &self.own.core.naming);
        let (id, service) = (
            nacos.lock().connect("127.3.0.2", "python"),
            service_in("public", GROUP, "py"),
        );
        let own = json!({"ip": "127.3.0.2", "port": 80, "weight": 1, "healthy": true, "enabled": true, "clusterName": "DEFAULT"});
        let body =
            json!({"namespace": "", "groupName": GROUP, "serviceName": "py", "instance": own, "subscribe": true});
        nacos.lock().grpc(&id, "InstanceRequest", &body);
        wait(3).await;
        let listed = || anyhow::Ok(naming.snapshot(&self.cluster.context(), &service)?.instances.len());
        ensure!(listed()? == 1, "an instance without a namespace is copied");
        naming
            .register(
                &self.cluster.context(),
                &service,
                instance("127.3.0.3:80", Kind::Ephemeral),
            )
            .await?;
        wait(3).await;
        let (_, seen) = nacos.lock().grpc(&id, "SubscribeServiceRequest", &body);
        ensure!(
            seen.contains("127.3.0.3") && listed()? == 2,
            "its callers get the instances of muster: {seen}"
        );
        let (context, new) = (self.cluster.context(), service_in("public", GROUP, "new"));
        naming
            .register(&context, &new, instance("127.3.0.3:80", Kind::Ephemeral))
            .await?;
        wait(3).await;
        let asked = json!({"namespace": "", "groupName": GROUP, "serviceName": "new", "subscribe": true});
        let (_, seen) = nacos.lock().grpc(&id, "SubscribeServiceRequest", &asked);
        ensure!(
            seen.contains("127.3.0.3"),
            "they also find a service that has never been at Nacos: {seen}"
        );
        nacos.lock().disconnect(&id);
        for service in [&service, &new] {
            naming
                .deregister(&self.cluster.context(), service, &key("127.3.0.3:80"), Kind::Ephemeral)
                .await?;
        }
        wait(3).await;
        ensure!(listed()? == 0, "its copy leaves with it");
        Ok(())
    }

    async fn start_without_history(&self) -> anyhow::Result<()> {
        self.write(ITEMS[3], Side::Nacos, Change::Content).await;
        // Otherwise the running link reads this change through the missing route, and asks about a removal.
        self.settle_and_decide().await?;
        for (weather, named) in [
            (Weather::FailingWith("/history"), "the history"),
            (Weather::Lacking("show=all"), "the content"),
        ] {
            *self.remote().weather.lock() = weather;
            let error = self
                .own
                .link
                .start(source(), GrpcTls::AsHttp, &self.request())
                .await
                .err();
            *self.remote().weather.lock() = Weather::Calm;
            ensure!(
                error.as_ref().is_some_and(|it| it.to_string().contains(named)),
                "a link that cannot read {named} does not start: {error:?}"
            );
        }
        Ok(())
    }

    pub(super) async fn switch_off(&self) {
        self.nacos_lists.store(false, Ordering::Relaxed);
        *self.remote().weather.lock() = Weather::Off;
        wait(5).await;
    }

    /// Checks that exactly these differences wait for a person, and resolves them.
    async fn resolve_all(&self, names: &[&str], keep: Side) -> anyhow::Result<()> {
        let undecided = self.own.link.status().await?.undecided;
        let named: Vec<_> = undecided.iter().map(|it| (&*it.state, &*it.name)).collect();
        ensure!(
            named.iter().map(|it| &it.1).eq(names),
            "a person is asked about {names:?}: {named:?} are named"
        );
        Ok(self.own.link.resolve(keep, &named, &self.request()).await?)
    }

    fn publish_beta_at_nacos(&self) {
        let form = [
            ("tenant", "dev"),
            ("group", GROUP),
            ("dataId", WITH_BETA.id()),
            ("content", "theirs"),
            ("betaIps", "127.2.0.1"),
        ];
        self.remote().ask("POST", "/v1/cs/configs", &form);
    }

    async fn finish_while_cut_off(&self) -> anyhow::Result<()> {
        let listener = self.remote().nacos.lock().connect("127.3.0.1", "reports");
        self.move_all(Side::Muster).await?;
        wait(40).await;
        let reasons = self.own.link.status().await?.reasons(|_| true);
        ensure!(
            reasons == ["clients that use Nacos: 1"],
            "one client is left: {reasons:?}"
        );
        self.switch_off().await;
        ensure!(
            self.own.link.finish(false).await.is_err(),
            "a link that is needed stays"
        );
        self.remote().nacos.lock().disconnect(&listener);
        *self.remote().weather.lock() = Weather::Calm;
        Ok(())
    }

    async fn finish_after_failures(&self) -> anyhow::Result<()> {
        self.move_all(Side::Muster).await?;
        self.nacos_lists.store(false, Ordering::Relaxed);
        for (weather, seconds) in [(Weather::Failing(1_000), 12), (Weather::Silent, 40), (Weather::Calm, 0)] {
            self.until_safe().await?;
            *self.remote().weather.lock() = weather;
            wait(seconds).await;
            self.switch_off().await;
            let ended = self.own.link.finish(false).await;
            ensure!(
                ended.is_ok() == (weather == Weather::Calm),
                "a link ends only if all was read: {ended:?} after {weather:?}"
            );
            *self.remote().weather.lock() = Weather::Calm;
        }
        self.own.link.start(source(), GrpcTls::AsHttp, &self.request()).await?;
        Ok(())
    }

    async fn lose_beta(&self, is_unread: bool) -> anyhow::Result<()> {
        self.write(WITH_BETA, Side::Nacos, Change::Content).await;
        self.settle_and_decide().await?;
        let backup = self.remote().nacos.lock().database.clone();
        self.publish_beta_at_nacos();
        self.write(WITH_BETA, Side::Nacos, Change::Content).await;
        self.settle_and_decide().await?;
        self.remote().nacos.lock().database = backup;
        if !is_unread {
            wait(35).await;
            return self
                .resolve_all(&["beta/dev/G/e", "config/dev/G/e"], Side::Muster)
                .await;
        }
        *self.remote().weather.lock() = Weather::FailingWith("beta=true");
        wait(35).await;
        let recovering = async {
            wait(5).await;
            *self.remote().weather.lock() = Weather::Calm;
            wait(5).await;
        };
        tokio::join!(self.resolve_all(&["config/dev/G/e"], Side::Muster), recovering).0?;
        self.resolve_all(&["beta/dev/G/e"], Side::Nacos).await
    }

    async fn change_beta_unwatched(&self) -> anyhow::Result<()> {
        self.write(WITH_BETA, Side::Nacos, Change::Content).await;
        self.settle_and_decide().await?;
        self.switch_off().await;
        self.publish_beta_at_nacos();
        *self.remote().weather.lock() = Weather::Calm;
        wait(5).await;
        self.resolve_all(&["beta/dev/G/e"], Side::Muster).await?;
        wait(3).await;
        let link = self.own.link.status().await?.status.nacos;
        let mut notes = link.into_iter().flat_map(|it| it.configs).filter_map(|it| it.note);
        ensure!(
            notes.any(|it| it.contains("stop it at Nacos")),
            "a beta release that only Nacos serves is named"
        );
        let beta = [
            ("tenant", "dev"),
            ("group", GROUP),
            ("dataId", WITH_BETA.id()),
            ("beta", "true"),
        ];
        self.remote().ask("DELETE", "/v1/cs/configs", &beta);
        self.settle().await.map(drop)
    }

    async fn fail_accounts(&self) -> anyhow::Result<()> {
        *self.remote().weather.lock() = Weather::FailingWith("/auth/permission");
        let link = self.own.link.status().await?.status.nacos.unwrap_or_default();
        *self.remote().weather.lock() = Weather::Calm;
        let row = link.configs.iter().find(|it| it.name == "users and roles");
        let note = row.and_then(|it| it.note.as_ref());
        ensure!(note.is_some_and(|it| it.contains("503")), "a failure is named: {row:?}");
        Ok(())
    }

    async fn plan_with_difference(&self) -> anyhow::Result<()> {
        self.write(ITEMS[6], Side::Nacos, Change::Content).await;
        self.settle_and_decide().await?;
        self.switch_off().await;
        for side in [Side::Muster, Side::Nacos] {
            self.write(ITEMS[5], side, Change::Content).await;
        }
        *self.remote().weather.lock() = Weather::Calm;
        let mut notes = self
            .own
            .link
            .plan(source(), GrpcTls::AsHttp, &self.request())
            .await?
            .notes;
        notes.retain(|note| note.contains("the sides differ"));
        ensure!(
            matches!(&notes[..], [note] if note.contains(ITEMS[5].id())),
            "the plan names what differs: {notes:?}"
        );
        Ok(())
    }

    async fn edit_beta_and_settings(&self) -> anyhow::Result<()> {
        for item in [WITH_BETA, ITEMS[5]] {
            self.write(item, Side::Nacos, Change::Content).await;
        }
        self.settle_and_decide().await?;
        let (core, context) = (&self.own.core, self.cluster.context());
        let (key, gray) = (WITH_BETA.key().expect("a configuration"), Gray::beta("127.2.0.2")?);
        core.configs
            .publish_gray(&context, &key, &gray, &draft("ours"), Expect::Any)
            .await?;
        let settings = ServiceSettings {
            protect_threshold: 0.1,
            ..ServiceSettings::default()
        };
        core.naming
            .update_service(&context, &items::service(), settings)
            .await?;
        self.publish_beta_at_nacos();
        let mut form = items::service_form("db");
        form.push(("protectThreshold", "0.2"));
        self.remote().ask("PUT", "/v1/ns/service", &form);
        wait(20).await;
        self.resolve_all(&["beta/dev/G/e", "settings/public/G@@db"], Side::Nacos)
            .await?;
        let grays = core.configs.grays(&self.cluster.context(), &key)?;
        ensure!(&*grays[0].content == "theirs", "a decision is carried out");
        Ok(())
    }

    /// The reader and the restoring node store their questions at the same time.
    async fn restore_many(&self) -> anyhow::Result<()> {
        let (core, context) = (&self.own.core, self.cluster.context());
        let key = |number| ConfigKey::parse("dev", GROUP, &format!("many-{number}"));
        let keys = (10..90).map(key).collect::<Result<Vec<_>, _>>()?;
        for (from, to) in [(3, 1), (3, 2)] {
            self.cluster
                .network
                .delay(MemberId(from), MemberId(to), Duration::from_millis(20));
        }
        let old = draft("old");
        let restoring = try_join_all(
            keys.iter()
                .rev()
                .map(|key| core.configs.publish(&context, key, &old, Expect::Any)),
        );
        self.own.link.during_restore(context.deadline, restoring).await??;
        self.cluster.network.heal();
        self.write(ITEMS[3], Side::Muster, Change::Content).await;
        wait(5).await;
        let names: Vec<_> = keys.iter().map(|key| format!("config/{key}")).collect();
        let names: Vec<_> = names.iter().map(String::as_str).collect();
        self.resolve_all(&names, Side::Nacos).await
    }

    async fn ask_during_restore(&self) -> anyhow::Result<()> {
        let link = &self.own.link;
        let asking = async {
            wait(1).await;
            link.status().await
        };
        let missing = link
            .during_restore(self.cluster.context().deadline, asking)
            .await??
            .missing();
        ensure!(
            missing.iter().any(|it| it.kind == MissingKind::Unread),
            "safe is true: during a restore, only {missing:?} are missing"
        );
        Ok(())
    }
}
