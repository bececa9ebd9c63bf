//! Begins and ends the [partial faults](crate::partial) of the plan.

use super::{TURN_MS, World};
use crate::network::Link;
use crate::partial::{Direction, Episode, Fault, Site, Strike};
use std::time::Duration;

impl World {
    /// The partial fault that runs, or the last one.
    pub fn strike(&self) -> Option<&Strike> {
        self.strikes.last()
    }

    /// Causes and ends partial faults for one step. `founded_ms` is when the cluster first answered.
    pub(super) fn play_episodes(&mut self, founded_ms: u64) {
        let now_ms = self.now_ms();
        if let Some(strike) = self.strike().filter(|_| self.is_struck).cloned() {
            self.is_struck = now_ms < strike.ends_ms();
            self.stop_processes(&strike);
            if strike.pauses_leader(now_ms) != strike.pauses_leader(now_ms - TURN_MS) {
                self.field.disturb(&format!("pause or resume {}", strike.leader));
            }
            if !self.is_struck {
                self.heal(&strike);
            }
            return;
        }
        let calm_since_ms = self.strike().map_or(founded_ms, Strike::ends_ms);
        if let Some(&episode) = self.plan.episodes.get(self.strikes.len())
            && now_ms >= calm_since_ms + episode.after_ms
            && let Some(leader) = self.field.leader()
        {
            self.begin(episode, leader);
        }
    }

    fn begin(&mut self, episode: Episode, leader: usize) {
        let all: Vec<usize> = (0..self.field.nodes.len()).collect();
        let follower = (leader + 1 + self.field.random.below(all.len() as u64 - 1) as usize) % all.len();
        let (victims, these, those) = match episode.site {
            Site::Leader => (vec![leader], vec![leader], all),
            Site::Follower => (vec![follower], vec![follower], all),
            Site::Link => (vec![leader, follower], vec![leader], vec![follower]),
            Site::Everywhere => (all.clone(), all.clone(), all),
        };
        let nodes = these.iter().map(|index| &self.field.nodes[*index]);
        match episode.fault {
            Fault::Network(defect, direction) => {
                let link = Link {
                    defect: Some(defect),
                    ..Link::default()
                };
                if direction != Direction::In {
                    self.field.link(&these, &those, link);
                }
                if direction != Direction::Out {
                    self.field.link(&those, &these, link);
                }
            }
            Fault::SlowDisk { sync_ms } => nodes.for_each(|node| node.disk.delay_syncs(Duration::from_millis(sync_ms))),
            Fault::FullDisk { free_bytes } => {
                for node in nodes {
                    node.disk.fill_up_after(free_bytes);
                    if free_bytes == 0 {
                        // Raft cannot continue after a failed write.
                        self.nemesis.allow_end(node.id());
                    }
                }
            }
            Fault::Starved { .. } => {}
        }
        let strike = Strike {
            episode,
            victims: victims.iter().map(|index| self.field.nodes[*index].id()).collect(),
            begun_ms: self.now_ms(),
            leader: self.field.nodes[leader].id(),
        };
        self.field.disturb(&strike.to_string());
        self.strikes.push(strike);
        self.is_struck = true;
    }

    fn stop_processes(&mut self, strike: &Strike) {
        let now_ms = self.now_ms();
        for id in &strike.victims {
            let Some(index) = self.field.index(*id) else { continue };
            let node = &mut self.field.nodes[index];
            if strike.stops(*id, now_ms) {
                node.paused_ms.get_or_insert(now_ms);
            } else if let Some(since_ms) = node.paused_ms.take()
                && let Some(running) = &node.running
            {
                node.changed_ms = now_ms;
                running.catch_up(now_ms - since_ms);
                let run = running.run;
                for posted in self.field.wire.take() {
                    self.posted(run, posted);
                }
            }
        }
    }

    fn heal(&mut self, strike: &Strike) {
        self.field.links.heal(self.field.now_ms);
        for node in &self.field.nodes {
            node.disk.repair();
            self.nemesis.excuse(node.id());
        }
        self.field.disturb(&format!("end of {strike}"));
    }
}
