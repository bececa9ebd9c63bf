//! The mistakes of operators. Each ends with the repair that the runbook describes.

use super::stage::{Launch, Process, Seat, Stage};
use crate::sites::{seconds, within};
use anyhow::{Result, bail, ensure};
use muster_storage::testing::FaultyDisk;

pub const EPISODES: [&str; 7] = [
    "swap",
    "swap-wiped",
    "newcomers",
    "clone",
    "comeback",
    "old-image",
    "alone",
];

impl Stage {
    pub(super) async fn play(&self, episode: &str) -> Result<()> {
        let seat = self.draw_seat();
        match episode {
            "swap" => self.swap(seat, false).await,
            "swap-wiped" => self.swap(seat, true).await,
            "newcomers" => self.newcomers(seat).await,
            "clone" => self.copy(seat).await,
            "comeback" => self.comeback(seat).await,
            "old-image" => self.old_image(seat).await,
            "alone" => self.alone(seat).await,
            other => bail!("no episode {other}; there are {}", EPISODES.join(", ")),
        }
    }

    /// Returns the leader in more than half of the cases.
    fn draw_seat(&self) -> Seat {
        let cluster = self.below(2) as usize;
        let leader = self.at((cluster, 1)).core.consensus.status().leader;
        let leader = leader.filter(|_| self.below(2) == 0);
        (cluster, leader.map_or_else(|| 1 + self.below(3), |leader| leader.0))
    }

    /// A member dies, and its namesake of the other cluster moves to its address. Later the first one takes the address of the second.
    async fn swap(&self, seat: Seat, is_wiped: bool) -> Result<()> {
        let twin = (1 - seat.0, seat.1);
        let (dead, moving) = (self.kill(&self.at(seat)).await, self.kill(&self.at(twin)).await);
        let disk = if is_wiped { FaultyDisk::new(0) } else { moving.disk };
        let moved = self.seat(twin, dead.host, disk).await?;
        within(30, async || serves(&moved)).await?;
        let fellow = self.at((seat.0, seat.1 % 3 + 1));
        within(10, async || fellow.has_fault("refused")).await?;
        self.seat(seat, moving.host, dead.disk).await.map(drop)
    }

    /// Two founders of a new cluster have the address of a running member as that of the third.
    async fn newcomers(&self, seat: Seat) -> Result<()> {
        let host_of = |id| {
            (
                id,
                if id == seat.1 {
                    self.at(seat).launch.host
                } else {
                    self.new_host()
                },
            )
        };
        let members: std::collections::BTreeMap<_, _> = (1..=3).map(host_of).collect();
        let mut newcomers = Vec::new();
        for (&id, &host) in members.iter().filter(|(id, _)| **id != seat.1) {
            let (members, disk) = (members.clone(), FaultyDisk::new(host));
            newcomers.push(
                self.start(Launch {
                    cluster: None,
                    id,
                    host,
                    members,
                    disk,
                })
                .await?,
            );
        }
        for newcomer in &newcomers {
            self.is_refused(newcomer, "duplicate").await?;
        }
        Ok(())
    }

    /// A copy of a folder starts on another host while the member runs: with its new address, the old settings, or without `members`.
    async fn copy(&self, seat: Seat) -> Result<()> {
        let original = self.at(seat).launch.clone();
        let mut launch = self.launch(seat, self.new_host(), original.disk.copy());
        seconds(self.below(3)).await;
        match self.below(3) {
            0 => launch.members = original.members,
            1 => launch.members.clear(),
            _ => {}
        }
        self.is_refused(&*self.start(launch).await?, "duplicate").await
    }

    /// A member is replaced by an empty node on another host, and then the old machine starts again.
    async fn comeback(&self, seat: Seat) -> Result<()> {
        let old = self.kill(&self.at(seat)).await;
        self.seat(seat, self.new_host(), FaultyDisk::new(0)).await?;
        self.settle().await?;
        self.is_refused(&*self.start(old).await?, "duplicate").await
    }

    /// A member that has been down for a while starts from an older image of its disk, on another host.
    async fn old_image(&self, seat: Seat) -> Result<()> {
        let image = self.at(seat).launch.disk.copy();
        seconds(2).await;
        self.kill(&self.at(seat)).await;
        seconds(4).await;
        self.seat(seat, self.new_host(), image).await.map(drop)
    }

    /// A wiped member starts without `members`, and with its own id or the default.
    async fn alone(&self, seat: Seat) -> Result<()> {
        let host = self.kill(&self.at(seat)).await.host;
        let launch = Launch {
            cluster: None,
            id: if self.below(3) == 0 { seat.1 } else { 1 },
            host,
            members: [].into(),
            disk: FaultyDisk::new(host),
        };
        let stray = self.start(launch).await?;
        // As long as a real node waits before it serves.
        seconds(2).await;
        stray.has_fault("second_cluster")?;
        self.is_refused(&stray, "second_cluster").await?;
        self.seat(seat, host, FaultyDisk::new(host)).await.map(drop)
    }

    /// Checks that `process` names the `cause` and does not serve, and stops it.
    async fn is_refused(&self, process: &Process, cause: &str) -> Result<()> {
        within(10, async || process.has_fault(cause)).await?;
        for _ in 0..3 {
            ensure!(!process.serves(), "host {} serves", process.launch.host);
            seconds(1).await;
        }
        self.kill(process).await;
        Ok(())
    }
}

fn serves(process: &Process) -> Result<()> {
    ensure!(
        process.serves(),
        "it does not serve: {:?}",
        process.core.naming.readiness().reasons
    );
    Ok(())
}
