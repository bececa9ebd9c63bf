//! The nodes and links that faults act on.

use super::node::Node;
use crate::network::{Link, Links, Place, Wire};
use crate::random::Random;
use crate::trace::Trace;
use muster_model::MemberId;

pub struct Field {
    pub now_ms: u64,
    pub nodes: Vec<Node>,
    pub links: Links,
    pub wire: Wire,
    pub trace: Trace,
    pub random: Random,
    pub clients: usize,
    /// When a fault last began or ended, or a node recovered from one.
    pub disturbed_ms: u64,
}

impl Field {
    pub fn index(&self, id: MemberId) -> Option<usize> {
        self.nodes.iter().position(|node| node.id() == id)
    }

    pub fn node(&self, id: MemberId) -> Option<&Node> {
        self.nodes.iter().find(|node| node.id() == id)
    }

    /// Records the beginning or the end of a fault.
    pub fn disturb(&mut self, what: &str) {
        self.disturbed_ms = self.now_ms;
        self.trace.note("fault", &[], || what.to_owned());
    }

    pub fn start(&mut self, index: usize) {
        if self.nodes[index].is_up() {
            return;
        }
        let (now_ms, wire) = (self.now_ms, self.wire.clone());
        self.nodes[index].start(&wire, now_ms);
        self.disturb(&format!("start {}", self.nodes[index].id()));
    }

    pub fn kill(&mut self, index: usize) {
        self.nodes[index].kill(self.now_ms);
        self.disturb(&format!("kill {}", self.nodes[index].id()));
    }

    pub fn lose_power(&mut self, index: usize) {
        self.nodes[index].lose_power(self.now_ms);
        self.disturb(&format!("power off {}", self.nodes[index].id()));
    }

    pub fn pause(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        if node.is_up() && node.paused_ms.is_none() {
            node.paused_ms = Some(self.now_ms);
            node.changed_ms = self.now_ms;
            self.disturb(&format!("pause {}", self.nodes[index].id()));
        }
    }

    pub fn resume(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        let Some(since_ms) = node.paused_ms.take() else { return };
        node.changed_ms = self.now_ms;
        if let Some(running) = &node.running {
            running.catch_up(self.now_ms - since_ms);
        }
        self.disturb(&format!("resume {}", self.nodes[index].id()));
    }

    /// Returns the node that considers itself the leader.
    pub fn leader(&self) -> Option<usize> {
        self.nodes.iter().position(Node::leads)
    }

    /// Changes the links from one group of nodes to another.
    pub fn link(&mut self, from: &[usize], to: &[usize], link: Link) {
        for &a in from {
            for &b in to {
                let ends = (Place::Member(self.nodes[a].id()), Place::Member(self.nodes[b].id()));
                if a != b {
                    self.links.set(ends.0, ends.1, link, self.now_ms);
                }
            }
        }
    }

    /// Changes the links between a node and some clients, in both directions.
    pub fn link_clients(&mut self, node: usize, clients: &[usize], link: Link) {
        for &client in clients {
            let ends = (Place::Member(self.nodes[node].id()), Place::Client(client));
            self.links.set_both(ends.0, ends.1, link, self.now_ms);
        }
    }

    /// Returns since when two nodes have run and reached each other, or `None` if they do not.
    pub fn together_since(&self, a: &Node, b: &Node) -> Option<u64> {
        a.moves()?;
        b.moves()?;
        if !a.belongs || !b.belongs {
            return None;
        }
        let sound = self.links.sound_since(Place::Member(a.id()), Place::Member(b.id()))?;
        Some(sound.max(a.changed_ms).max(b.changed_ms))
    }

    /// Whether this node may reach a majority now, however bad its links are. Half of an even number counts, because the node may not
    /// know yet of the member that was added last.
    pub fn may_reach_a_majority(&self, node: &Node) -> bool {
        let is_cut = |from: &Node, to: &Node| self.links.of(Place::Member(from.id()), Place::Member(to.id())).cut;
        let answers = |other: &&Node| other.moves().is_some() && !is_cut(node, other) && !is_cut(other, node);
        let members = self.nodes.iter().filter(|other| other.belongs).count();
        self.nodes.iter().filter(answers).count() * 2 >= members
    }

    /// Whether this node has been connected to a majority since then. Members that are being added or removed count.
    pub fn with_a_majority_since(&self, node: &Node, at_ms: u64) -> bool {
        let members = self.nodes.iter().filter(|other| other.belongs || other.is_up());
        let together = |other: &&Node| {
            let since = self.together_since(node, other);
            other.id() == node.id() || since.is_some_and(|since_ms| since_ms <= at_ms)
        };
        members.clone().filter(together).count() * 2 > members.count()
    }
}
