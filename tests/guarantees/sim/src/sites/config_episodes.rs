//! Losses of data at the home, and mistakes of operators.

use super::cluster::{EAST, NORTH, WEST, WEST_CONTENT_BYTES_MAX, Weather, places};
use super::stage::{CONFIGS, PATTERN, Stage, config, content, grant, new_site, seconds, within};
use anyhow::{Result, bail, ensure};
use muster_admin_model::sites::NewSite;
use muster_config::{ConfigPattern, Expect, Protection, WriteMode, WriteOptions};
use muster_model::{Caller, ConfigDraft, ConfigKey, MemberId, Principal};
use std::fmt::Display;

fn refused<T>(answer: Result<T, impl Display>, text: &str) -> Result<()> {
    let Err(error) = answer else {
        bail!("not refused with {text:?}")
    };
    ensure!(error.to_string().contains(text), "{error} lacks {text:?}");
    Ok(())
}

impl Stage {
    async fn remove(&self, id: &str) -> Result<()> {
        Ok(self
            .at(EAST)
            .core
            .configs
            .remove(&self.clusters.context(), &config(id))
            .await?)
    }

    /// Both the home and its follower protect a configuration.
    pub(super) async fn protected(&self) -> Result<()> {
        self.follow(WEST, EAST).await?;
        let by = |user: &str| {
            let mut context = self.clusters.context();
            context.caller = Caller {
                principal: Principal::User(user.into()),
                ..Caller::unrestricted()
            }
            .into();
            context
        };
        let protection = Protection {
            pattern: ConfigPattern::parse("*:*:config/reviewed").expect("it is valid"),
            reviewers: "site".to_owned(),
            exempt: Vec::new(),
        };
        for site in [EAST, WEST] {
            self.at(site).core.configs.protect(&by("root"), &protection).await?;
        }
        refused(self.publish(EAST, &config("reviewed")).await, "is protected")?;

        let options = WriteOptions {
            mode: WriteMode::Propose,
            ..WriteOptions::default()
        };
        let proposing = self.at(EAST).core.configs.with_options(options)?;
        let draft = ConfigDraft {
            content: "1".to_owned(),
            ..ConfigDraft::default()
        };
        proposing
            .publish(&by("ann"), &config("reviewed"), &draft, Expect::Any)
            .await?;
        let id = proposing.submit(&by("ann")).await?.unwrap_or_default();
        seconds(10).await;
        ensure!(content(&self.at(WEST), "reviewed").is_none(), "a proposal was copied");

        self.at(EAST).core.configs.approve(&by("site"), &id, "", None).await?;
        seconds(2).await;
        ensure!(
            content(&self.at(WEST), "reviewed") == Some(1),
            "the approved change does not arrive"
        );
        Ok(())
    }

    pub(super) async fn mass_removal(&self) -> Result<()> {
        self.follow(WEST, EAST).await?;
        let has = |wanted| {
            async move || {
                ensure!(
                    content(&self.at(WEST), "single") == wanted,
                    "a single change does not arrive"
                );
                Ok(())
            }
        };
        within(1, has(Some(self.publish(EAST, &config("single")).await?))).await?;
        self.remove("single").await?;
        self.reports("differ: 1").await?;
        within(10, has(None)).await?;
        for id in CONFIGS {
            self.remove(id).await?;
            seconds(self.below(3)).await;
        }
        seconds(10).await;
        self.reports("differ: 4").await?;
        self.has_configs.set(false);
        self.follow(WEST, EAST).await?;
        within(1, async || self.configs_agree()).await?;
        for id in CONFIGS {
            self.publish(EAST, &config(id)).await?;
        }
        Ok(())
    }

    /// Each fault begins at a random moment around two removals, and a write follows them. The copies leave once it has ended.
    pub(super) async fn removal_in_fault(&self) -> Result<()> {
        let (ids, network) = (["gone-1", "gone-2"], &self.clusters.networks[WEST]);
        for fault in ["no majority", "home node", "reader", "cut"] {
            for id in ids {
                self.publish(EAST, &config(id)).await?;
            }
            self.follow(WEST, EAST).await?;
            let removing = async {
                seconds(1).await;
                for id in ids {
                    self.remove(id).await?;
                }
                self.publish(EAST, &config("a")).await
            };
            let place = (if fault == "reader" { WEST } else { EAST }, 1);
            let delay = if fault == "home node" { 2 } else { self.below(4) };
            let failing = async {
                seconds(delay).await;
                match fault {
                    "no majority" => (1..=3).for_each(|id| network.isolate(MemberId(id))),
                    "cut" => self.set_weather(Weather::Cut),
                    _ => self.clusters.kill(place).await,
                }
                seconds(if fault == "no majority" { 30 } else { 5 }).await;
                network.heal();
                self.set_weather(Weather::Calm);
                if ["home node", "reader"].contains(&fault) {
                    self.clusters.start(place).await;
                }
            };
            tokio::join!(removing, failing).0?;
            within(30, async || {
                let left = ids.map(|id| content(&self.at(WEST), id));
                ensure!(left == [None; 2], "copies stay after the fault {fault:?}");
                ensure!(
                    self.problems(WEST).await?.is_empty(),
                    "a problem stays after the fault {fault:?}"
                );
                Ok(())
            })
            .await?;
        }
        Ok(())
    }

    /// The operator agrees that a local configuration stays, because the user may not read that of the home.
    pub(super) async fn late_permission(&self) -> Result<()> {
        let (auth, west) = (&self.at(EAST).core.auth, self.at(WEST));
        west.sites.unfollow("east", None).await?;
        self.publish(EAST, &config("a")).await?;
        seconds(1).await;
        let own = self.publish(WEST, &config("a")).await?;
        auth.set_permissions(&self.request(), "site", &[grant("*:*:naming/*")])
            .await?;
        seconds(1).await;
        let context = self.clusters.context();
        let plan = west.sites.follow(&context, "east", PATTERN, false, None).await?;
        west.sites
            .follow(&context, "east", PATTERN, false, Some(&plan.confirmation))
            .await?;
        auth.set_permissions(&self.request(), "site", &[grant("*:*:*"), grant("cluster")])
            .await?;
        seconds(10).await;
        ensure!(content(&west, "a") == Some(own), "it is replaced unasked");

        let names = async |context| {
            let east = west.sites.status_for(&context).await?.remove(0);
            anyhow::Ok([!east.used_by.is_empty(), !east.configs.differences.is_empty()])
        };
        let mut stranger = self.clusters.context();
        stranger.caller = muster_model::Caller::anonymous().into();
        ensure!(
            names(self.clusters.context()).await? == [true; 2],
            "the status lacks names"
        );
        ensure!(
            names(stranger).await? == [false; 2],
            "the status has names that its caller may not read"
        );
        self.publish(EAST, &config("a")).await.map(drop)
    }

    /// More than one answer has, and more than the history of `west` keeps.
    pub(super) async fn many_configs(&self) -> Result<()> {
        let ids: Vec<_> = (0..12).map(|number| format!("many-{number}")).collect();
        self.set_weather(Weather::Slow);
        for id in &ids {
            self.publish_long(EAST, &config(id), WEST_CONTENT_BYTES_MAX).await?;
        }
        self.reports("still being").await?;
        within(30, async || {
            ensure!(self.problems(WEST).await?.is_empty(), "the copy does not end");
            Ok(())
        })
        .await?;
        self.set_weather(Weather::Calm);
        for id in &ids {
            self.remove(id).await?;
        }
        self.reports("differ: 12").await?;
        let (node, context) = (self.at(WEST), self.clusters.context());
        let plan = node.sites.follow(&context, "east", PATTERN, true, None).await?;
        ensure!(plan.exceeds_history, "it does not say that contents would be lost");
        self.follow(WEST, EAST).await
    }

    /// The disks of all its nodes go back to an earlier moment.
    pub(super) async fn home_restored(&self) -> Result<()> {
        for id in ["removed", "refused"] {
            self.publish(EAST, &config(id)).await?;
        }
        self.follow(WEST, EAST).await?;
        // A copy that is refused must not make later writes count as new.
        self.publish_long(EAST, &config("refused"), WEST_CONTENT_BYTES_MAX + 1)
            .await?;
        self.publish(EAST, &config("a")).await?;
        self.reports("differ: 1").await?;
        // The follower starts again, and tries again.
        seconds(1).await;
        let east = self.at(WEST).sites.add(new_site(EAST)).await?;
        let is_refused = east
            .configs
            .differences
            .iter()
            .any(|it| it.reason.contains("refuses it"));
        ensure!(is_refused, "a refused copy is given up: {east:?}");
        let old: Vec<_> = places(EAST)
            .map(|place| (place, self.clusters.disks.lock()[&place].copy()))
            .collect();
        for id in ["a", "b", "later"] {
            self.publish(EAST, &config(id)).await?;
        }
        self.remove("removed").await?;
        seconds(10).await;
        self.clusters.kill_site(EAST).await;
        self.clusters.disks.lock().extend(old);
        self.clusters.start_site(EAST).await;
        // Its log can grow beyond the old end.
        for _ in 0..self.below(10) {
            self.publish(EAST, &ConfigKey::parse("own", "G", "a")?).await?;
        }
        seconds(10).await;
        self.reports("differ: 5").await?;
        ensure!(content(&self.at(WEST), "removed").is_none(), "a removed copy is back");
        let new = self.publish(EAST, &config("d")).await?;
        seconds(1).await;
        ensure!(content(&self.at(WEST), "d") == Some(new), "a new write does not arrive");
        self.take_over_and_go_back().await?;
        for id in ["later", "refused"] {
            self.remove(id).await?;
        }
        self.follow(WEST, EAST).await?;
        // Instances that had left since are back until their leases end.
        seconds(30).await;
        Ok(())
    }

    pub(super) async fn home_emptied(&self) -> Result<()> {
        self.clusters.kill_site(EAST).await;
        self.clusters.disks.lock().retain(|place, _| place.0 != EAST);
        let clients = self.clients.borrow().clone();
        self.clients.borrow_mut().retain(|client| client.0 != EAST);
        self.clusters.start_site(EAST).await;
        self.furnish(EAST).await?;
        // As from an old backup.
        let old = muster_model::ConfigDraft {
            content: "0".to_owned(),
            ..Default::default()
        };
        self.reports("new cluster").await?;
        self.at(EAST)
            .core
            .configs
            .publish(&self.clusters.context(), &config("a"), &old, muster_config::Expect::Any)
            .await?;
        self.join((EAST, "far", 1)).await?;
        seconds(self.below(8)).await;
        self.clients.replace(clients);
        seconds(25).await;
        refused(self.at(WEST).sites.add(new_site(EAST)).await, "--force")?;
        for site in [EAST, NORTH, WEST] {
            self.read_others(site).await?;
        }
        self.take_over_and_go_back().await
    }

    /// The steps of docs/features/sites.md.
    async fn take_over_and_go_back(&self) -> Result<()> {
        self.at(WEST).sites.unfollow("east", None).await?;
        seconds(1).await;
        self.publish(WEST, &config("c")).await?;
        self.follow(EAST, WEST).await?;
        self.publish(WEST, &config("b")).await?;
        self.follow(EAST, WEST).await?;
        self.at(EAST).sites.unfollow("west", Some(PATTERN)).await?;
        within(1, async || self.configs_agree()).await?;
        self.follow(WEST, EAST).await
    }

    pub(super) async fn mistakes(&self) -> Result<()> {
        let (west, context) = (&self.at(WEST).sites, self.clusters.context());
        refused(west.add(new_site(WEST)).await, "of this cluster")?;
        west.add(new_site(EAST)).await?;
        refused(
            west.add(NewSite {
                name: "again".to_owned(),
                ..new_site(EAST)
            })
            .await,
            "already",
        )?;
        let from = format!("{},{}", new_site(EAST).from, new_site(NORTH).from);
        refused(west.add(NewSite { from, ..new_site(EAST) }).await, "different clusters")?;
        refused(
            west.add(NewSite {
                password: Some("wrong".to_owned()),
                ..new_site(EAST)
            })
            .await,
            "refuses the login",
        )?;
        refused(
            west.follow(&context, "north", "*:G:config/a*", false, None).await,
            "one home",
        )?;
        for site in [EAST, NORTH] {
            refused(self.follow(site, WEST).await, "itself")?;
        }
        let far = muster_naming::testing::service("far");
        ensure!(
            self.at(WEST).core.naming.delete_service(&context, &far).await.is_err(),
            "a listed service counts as deleted"
        );
        refused(west.remove("east", true).await, "unfollow")?;
        refused(west.remove("north", false).await, "--force")?;
        refused(self.publish(WEST, &config("new")).await, "the site east")?;
        refused(
            self.at(WEST).core.configs.remove(&context, &config("a")).await,
            "the site east",
        )?;
        self.publish(WEST, &ConfigKey::parse("public", "mapping", "org.demo.Greeting")?)
            .await?;
        west.remove("north", true).await?;
        self.lists(WEST, "everywhere", &[EAST, WEST])?;
        Ok(west.add(new_site(NORTH)).await.map(drop)?)
    }
}
