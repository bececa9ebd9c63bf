//! Faults of nodes and networks, and what must hold during each.

use super::cluster::{EAST, NORTH, WEST, Weather};
use super::stage::{Stage, config, grant, seconds, within};
use anyhow::{Result, bail, ensure};
use muster_model::{ConfigKey, Instance, Kind, MemberId};
use muster_naming::testing::{instance, service};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// `long-cut` takes an hour, and `protected` has a fixed course. They run only by name.
pub const EPISODES: [&str; 22] = [
    "flapping",
    "node-killed",
    "inner-cut",
    "reader-cut",
    "balancer",
    "slow",
    "cut",
    "restart-in-cut",
    "revoked",
    "late-permission",
    "new-keys",
    "sick",
    "drain",
    "drain-readers",
    "drain-callers",
    "drain-faults",
    "mass-removal",
    "removal-in-fault",
    "many-configs",
    "home-restored",
    "home-emptied",
    "mistakes",
];
const LARGE: [&str; 3] = ["large-1", "large-2", "large-3"];

impl Stage {
    pub(super) async fn play(&self, episode: &str) -> Result<()> {
        match episode {
            "flapping" => self.flapping().await,
            "node-killed" => self.node_killed().await,
            "inner-cut" => self.inner_cut().await,
            "reader-cut" => self.reader_cut().await,
            "balancer" => self.balancer().await,
            "new-keys" => self.new_keys().await,
            "many-configs" => self.many_configs().await,
            "slow" => self.slow().await,
            "cut" => self.cut().await,
            "long-cut" => self.long_cut().await,
            "restart-in-cut" => self.restart_in_cut().await,
            "revoked" => self.revoked().await,
            "late-permission" => self.late_permission().await,
            "sick" => self.sick().await,
            "drain" => self.drains().await,
            "drain-readers" => self.drain_readers().await,
            "drain-callers" => self.drain_callers(false).await,
            "drain-faults" => self.drain_callers(true).await,
            "mass-removal" => self.mass_removal().await,
            "removal-in-fault" => self.removal_in_fault().await,
            "home-restored" => self.home_restored().await,
            "home-emptied" => self.home_emptied().await,
            "mistakes" => self.mistakes().await,
            "protected" => self.protected().await,
            _ => bail!("the episodes are {}", EPISODES.join(", ")),
        }
    }

    async fn changes_arrive(&self, seconds: u64) -> Result<()> {
        self.churn().await?;
        within(seconds, async || self.lists(WEST, "everywhere", &[EAST, NORTH, WEST])).await
    }

    async fn flapping(&self) -> Result<()> {
        for _ in 0..4 {
            self.leave((WEST, "flapping", 1));
            self.lists(WEST, "flapping", &[EAST])?;
            sleep(Duration::from_millis(self.below(2_000))).await;
            self.join((WEST, "flapping", 1)).await?;
            sleep(Duration::from_millis(100 + self.below(12_000))).await;
        }
        within(11, async || self.lists(WEST, "flapping", &[WEST])).await
    }

    async fn node_killed(&self) -> Result<()> {
        for place in [
            (WEST, 1),
            (EAST, 1),
            ([EAST, WEST][self.below(2) as usize], 2 + self.below(2)),
        ] {
            self.clusters.kill(place).await;
            let away = self.below(8);
            seconds(away).await;
            if away > 4 {
                self.changes_arrive(5).await?;
            }
            self.clusters.start(place).await;
            seconds(self.below(5)).await;
        }
        Ok(())
    }

    async fn inner_cut(&self) -> Result<()> {
        for site in [EAST, WEST] {
            self.clusters.networks[site].isolate(MemberId(1 + self.below(2)));
            seconds(8 + self.below(10)).await;
            self.changes_arrive(5).await?;
            self.clusters.networks[site].heal();
            seconds(12).await;
        }
        Ok(())
    }

    /// Gives `east` more than one page of instances.
    async fn add_large_services(&self) -> Result<()> {
        for name in LARGE {
            let large = Instance {
                attachment: Some("x".repeat(600_000).into()),
                ..instance("east:1", Kind::Ephemeral)
            };
            self.clients.borrow_mut().insert((EAST, name, 1));
            self.at(EAST).core.ephemeral.register(&service(name), large)?;
        }
        seconds(3).await;
        Ok(())
    }

    fn remove_large_services(&self) {
        for name in LARGE {
            self.leave((EAST, name, 1));
        }
    }

    async fn balancer(&self) -> Result<()> {
        self.add_large_services().await?;
        self.set_weather(Weather::Balancer);
        self.reports("not of a load balancer").await?;
        self.remove_large_services();
        Ok(())
    }

    async fn new_keys(&self) -> Result<()> {
        let node = self.at(WEST);
        let stored = || node.core.persistent.value("site/sources").map(|it| it.value);
        for ends_others in [false, true] {
            let before = stored();
            node.core.auth.rotate_key(&self.request(), ends_others).await?;
            ensure!(stored() != before, "the passwords have the old key");
            // The request that was open during the rotation has ended by then.
            seconds(11).await;
            self.changes_arrive(3).await?;
        }
        Ok(())
    }

    async fn reader_cut(&self) -> Result<()> {
        self.add_large_services().await?;
        self.set_weather(Weather::ReaderCut);
        seconds(25).await;
        self.join((EAST, "late", 1)).await?;
        seconds(2).await;
        for node in &self.nodes(WEST)[1..] {
            ensure!(
                self.listed(node, "late")? == ["east:1"],
                "the other nodes do not read for themselves"
            );
        }
        self.leave((EAST, "late", 1));
        self.remove_large_services();
        self.reports("cannot reach").await
    }

    async fn slow(&self) -> Result<()> {
        self.set_weather(Weather::Slow);
        for _ in 0..5 {
            self.changes_arrive(3).await?;
            seconds(self.below(6)).await;
        }
        Ok(())
    }

    async fn cut(&self) -> Result<()> {
        within(11, async || self.lists(WEST, "ordered", &[EAST])).await?;
        let dying = [EAST, WEST].map(|site| (site, "everywhere", 9));
        for client in dying {
            self.join(client).await?;
        }
        seconds(1).await;
        self.set_weather(Weather::Cut);
        self.clients.borrow_mut().retain(|client| !dying.contains(client));
        self.churn().await?;
        self.publish(WEST, &ConfigKey::parse("own", "G", "a")?).await?;
        seconds(17).await;
        self.lists(WEST, "ordered", &[NORTH])?;
        self.reports("site east").await?;
        seconds(20 + self.below(7)).await;
        self.lists(WEST, "everywhere", &[NORTH, WEST])?;
        self.lists(EAST, "everywhere", &[EAST, NORTH])
    }

    async fn long_cut(&self) -> Result<()> {
        self.set_weather(Weather::Cut);
        seconds(3_590).await;
        self.has_lists.set(false);
        within(30, async || self.lists(WEST, "far", &[])).await
    }

    async fn restart_in_cut(&self) -> Result<()> {
        self.set_weather(Weather::Cut);
        self.churn().await?;
        for id in 1..=3 {
            seconds(self.below(8)).await;
            self.clusters.kill((WEST, id)).await;
            seconds(self.below(5)).await;
            self.clusters.start((WEST, id)).await;
        }
        seconds(1).await;
        // Copies of instances are in no store.
        self.has_lists.set(false);
        self.clusters.kill_site(WEST).await;
        let begun = Instant::now();
        self.clusters.start_site(WEST).await;
        ensure!(begun.elapsed().as_secs() < 15, "the start has waited for another site");
        ensure!(self.publish(WEST, &config("a")).await.is_err(), "a copy is writable");
        seconds(10).await;
        Ok(())
    }

    async fn revoked(&self) -> Result<()> {
        let auth = &self.at(EAST).core.auth;
        self.has_lists.set(false);
        auth.set_permissions(
            &self.request(),
            "site",
            &[grant("*:*:naming/everywhere"), grant("*:*:config/a")],
        )
        .await?;
        within(1, async || self.lists(WEST, "far", &[])).await?;
        self.lists(WEST, "everywhere", &[EAST, NORTH, WEST])?;
        self.reports("differ: 3").await?;
        ensure!(
            self.follow(WEST, EAST).await.is_err(),
            "what the user may not read is pruned"
        );
        auth.set_permissions(&self.request(), "site", &[]).await?;
        within(1, async || self.lists(WEST, "everywhere", &[NORTH, WEST])).await?;
        self.reports("may read nothing").await?;
        auth.set_permissions(&self.request(), "site", &[grant("*:*:*"), grant("cluster")])
            .await?;
        self.settle().await?;
        // A new password is no reason to drop anything.
        auth.set_password(&self.request(), "site", "muster_fedcba9876543210fedcba9876543210")
            .await?;
        self.reports("refuses the login").await?;
        // Nor is a deleted user, which a rebuilt site lacks, too.
        auth.delete_user(&self.request(), "site").await?;
        seconds(20).await;
        self.add_user(EAST).await?;
        seconds(5).await;
        Ok(())
    }

    async fn sick(&self) -> Result<()> {
        let without_names_of_pollers = r#"{"format":1,"site":1,"waited_ms":0,"body":
            {"may_read":true,"page":{"services":[],"next":{"epoch":1,"change":2},"is_last":true},"drains":[]}}"#;
        for (weather, text) in [
            (Weather::Answers(404, ""), "upgrade that site"),
            (
                Weather::Answers(200, without_names_of_pollers),
                "runs a release of muster before",
            ),
            (Weather::Answers(200, r#"{"format":2}"#), "another format"),
            (
                Weather::Answers(200, r#"{"format":1,"site":1,"body":{}}"#),
                "does not answer as a site",
            ),
            (Weather::Endless, "does not end"),
        ] {
            self.set_weather(weather);
            self.reports(text).await?;
        }
        Ok(())
    }
}
