//! After a long calm, no member is more than ten connections from the mean.

use super::{Invariant, Violation};
use crate::world::World;
use muster_net::connections::ConnectionList;

pub(super) struct ConnectionsAreEven;

impl Invariant for ConnectionsAreEven {
    fn at_the_end(&mut self, world: &World) -> Result<(), Violation> {
        let counts: Vec<_> = world
            .field
            .nodes
            .iter()
            .filter_map(|node| Some(node.serves()?.listeners.connections.count()))
            .collect();
        let mean = counts.iter().sum::<usize>() / counts.len().max(1);
        match counts.iter().all(|count| count.abs_diff(mean) <= 10) {
            true => Ok(()),
            false => Err(Violation {
                promise: "connections balance themselves",
                what: format!("the members have {counts:?}"),
            }),
        }
    }
}
