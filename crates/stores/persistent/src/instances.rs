//! A sorted collection of instances that is cheap to copy.

use crate::state_hash::{self, Sum};
use muster_model::{Instance, InstanceKey};
use std::sync::Arc;

/// A chunk is split when it has more instances than this.
const CHUNK_MAX: usize = 64;
/// A chunk with fewer instances than this is merged into its neighbour.
const CHUNK_MIN: usize = 16;

type Chunk = Vec<Arc<Instance>>;

/// The persistent instances of a service, sorted by key.
///
/// Clones share their chunks. After a clone, a change copies the list of chunks and the one chunk that it changes: with
/// 10,000 instances some 300 pointers. A `BTreeMap` would copy everything, which made each registration slower as its service
/// grew.
#[derive(Clone, Debug, Default)]
pub struct Instances {
    /// Each chunk has at least one instance.
    chunks: Vec<Arc<Chunk>>,
    len: usize,
    hash: Sum,
}

impl Instances {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn get(&self, key: &InstanceKey) -> Option<&Arc<Instance>> {
        let chunk = self.chunks.get(self.chunk_of(key))?;
        chunk.get(position(chunk, key).ok()?)
    }

    pub fn contains_key(&self, key: &InstanceKey) -> bool {
        self.get(key).is_some()
    }

    /// Returns all instances, sorted by key.
    pub fn values(&self) -> impl Iterator<Item = &Arc<Instance>> {
        self.chunks.iter().flat_map(|chunk| chunk.iter())
    }

    /// Returns the instances that `other` does not contain in the same form. If one was made from the other by a few changes,
    /// this reads only the chunks that have changed.
    pub fn except<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a Arc<Instance>> {
        let mut others = other.unshared(self).peekable();
        self.unshared(other).filter(move |instance| {
            // Both sides share most instances. Comparing their addresses is faster than reading their keys.
            if others.next_if(|other| Arc::ptr_eq(other, instance)).is_some() {
                return false;
            }
            while others.next_if(|other| other.key < instance.key).is_some() {}
            others.next_if(|other| other.key == instance.key) != Some(instance)
        })
    }

    /// Returns the instances in the chunks that `other` does not have, sorted by key.
    fn unshared<'a>(&'a self, other: &Self) -> impl Iterator<Item = &'a Arc<Instance>> + use<'a> {
        let address = |chunk: &Arc<Chunk>| Arc::as_ptr(chunk).addr();
        let mut shared: Vec<usize> = other.chunks.iter().map(address).collect();
        shared.sort_unstable();
        let chunks = self.chunks.iter();
        let own = chunks.filter(move |chunk| shared.binary_search(&address(chunk)).is_err());
        own.flat_map(|chunk| chunk.iter())
    }

    pub(crate) fn hash(&self) -> Sum {
        self.hash
    }

    /// Adds an instance, or replaces the one with the same key.
    pub(crate) fn insert(&mut self, instance: Arc<Instance>) {
        self.hash += state_hash::of_instance(&instance);
        self.place(instance);
    }

    /// Stores an instance that `hash` contains already.
    fn place(&mut self, instance: Arc<Instance>) {
        let index = self.chunk_of(&instance.key);
        if self.chunks.is_empty() {
            self.chunks.push(Arc::default());
        }
        let chunk = Arc::make_mut(&mut self.chunks[index]);
        match position(chunk, &instance.key) {
            Ok(found) => {
                self.hash -= state_hash::of_instance(&chunk[found]);
                chunk[found] = instance;
            }
            Err(free) => {
                chunk.insert(free, instance);
                self.len += 1;
            }
        }
        if chunk.len() > CHUNK_MAX {
            let upper = chunk.split_off(CHUNK_MAX / 2);
            self.chunks.insert(index + 1, Arc::new(upper));
        }
    }

    pub(crate) fn remove(&mut self, key: &InstanceKey) {
        let index = self.chunk_of(key);
        let Some(found) = self.chunks.get(index).and_then(|chunk| position(chunk, key).ok()) else {
            return;
        };
        let chunk = Arc::make_mut(&mut self.chunks[index]);
        self.hash -= state_hash::of_instance(&chunk.remove(found));
        self.len -= 1;
        if chunk.is_empty() || (chunk.len() < CHUNK_MIN && self.chunks.len() > 1) {
            let rest = self.chunks.remove(index);
            self.len -= rest.len();
            rest.iter().for_each(|instance| self.place(instance.clone()));
        }
    }

    /// Index of the chunk that contains `key`, or that it belongs into.
    fn chunk_of(&self, key: &InstanceKey) -> usize {
        let ends_before = |chunk: &Arc<Chunk>| chunk.last().is_some_and(|last| last.key < *key);
        let index = self.chunks.partition_point(ends_before);
        index.min(self.chunks.len().saturating_sub(1))
    }
}

fn position(chunk: &Chunk, key: &InstanceKey) -> Result<usize, usize> {
    chunk.binary_search_by(|instance| instance.key.cmp(key))
}

impl PartialEq for Instances {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.except(other).next().is_none()
    }
}

impl Extend<Arc<Instance>> for Instances {
    fn extend<T: IntoIterator<Item = Arc<Instance>>>(&mut self, instances: T) {
        instances.into_iter().for_each(|instance| self.insert(instance));
    }
}

impl FromIterator<Arc<Instance>> for Instances {
    fn from_iter<T: IntoIterator<Item = Arc<Instance>>>(instances: T) -> Self {
        let mut all = Self::default();
        all.extend(instances);
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::{Host, Kind, Weight};
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    fn instance(port: u16, weight: u8) -> Arc<Instance> {
        let key = InstanceKey::new(Host::parse("10.0.0.1").unwrap(), port);
        let weight = Weight::new(weight.into()).unwrap();
        Arc::new(Instance {
            weight,
            ..Instance::new(key, Kind::Persistent)
        })
    }

    proptest! {
        #[test]
        fn instances_are_kept_as_in_a_sorted_map_and_differences_are_found(
            steps in proptest::collection::vec((0_u16..400, proptest::option::of(0_u8..3)), 0..2_000),
            cloned_at in 0_usize..2_000,
        ) {
            let (mut instances, mut model) = (Instances::default(), BTreeMap::new());
            let mut earlier = (instances.clone(), model.clone());
            for (step, (port, weight)) in steps.into_iter().enumerate() {
                let one = instance(port, weight.unwrap_or(0));
                if weight.is_some() {
                    instances.insert(one.clone());
                    model.insert(one.key.clone(), one);
                } else {
                    instances.remove(&one.key);
                    model.remove(&one.key);
                }
                if step == cloned_at {
                    earlier = (instances.clone(), model.clone());
                }
            }
            for (instances, model) in [(&instances, &model), (&earlier.0, &earlier.1)] {
                prop_assert_eq!(instances.len(), model.len());
                prop_assert_eq!(instances.hash, model.values().map(|one| state_hash::of_instance(one)).sum());
                prop_assert!(instances.values().eq(model.values()));
                prop_assert!(model.iter().all(|(key, one)| instances.get(key) == Some(one)));
                prop_assert!(instances.chunks.iter().all(|chunk| !chunk.is_empty() && chunk.len() <= CHUNK_MAX));
            }
            let differs = |one: &&Arc<Instance>| earlier.1.get(&one.key) != Some(*one);
            prop_assert!(instances.except(&earlier.0).eq(model.values().filter(differs)));
            prop_assert_eq!(instances == earlier.0, model == earlier.1);
        }
    }

    #[test]
    fn a_change_after_a_clone_copies_one_chunk() {
        let mut instances: Instances = (0..10_000).map(|port| instance(port, 1)).collect();
        let before = instances.clone();
        instances.insert(instance(20_000, 1));
        let copied = |all: &Instances| {
            let is_new = |chunk: &&Arc<Chunk>| !before.chunks.iter().any(|other| Arc::ptr_eq(chunk, other));
            all.chunks.iter().filter(is_new).count()
        };
        assert!(copied(&instances) <= 2, "a split makes two");
    }
}
