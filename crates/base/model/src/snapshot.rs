//! The state of a service at one moment.

use crate::encoded_instances::EncodedInstances;
use crate::{ClusterName, ClusterSettings, Instance, ListEntry, ServiceKey, ServiceSettings, Trace, Withheld};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// The key of a rendering that is kept with a snapshot.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct RenderKey {
    /// The number of the format. The code that renders it chooses the number.
    pub dialect: u16,
    /// Everything else that the bytes depend on, such as the cluster filter.
    pub filter: Box<str>,
}

/// Keeps the bytes rendered from a snapshot as long as the snapshot exists. At most [`Renders::KEPT_MAX`] renderings
/// are kept, so that a client cannot fill the memory by sending many cluster filters.
#[derive(Default)]
pub struct Renders {
    kept: Mutex<Vec<Render>>,
    /// Shared with the other snapshots of the service.
    instances: OnceLock<Arc<EncodedInstances>>,
}

struct Render {
    dialect: u16,
    token: u64,
    filter: Box<str>,
    bytes: Arc<OnceLock<Bytes>>,
}

impl Renders {
    pub const KEPT_MAX: usize = 16;

    /// Returns the renderings of the next snapshot of the service, which has this many instances. It takes over the encoded
    /// instances.
    #[must_use]
    pub fn next(&self, instances: usize) -> Self {
        let is_large = instances >= EncodedInstances::INSTANCES_MIN;
        Self {
            kept: Mutex::default(),
            instances: if is_large {
                self.instances.clone()
            } else {
                OnceLock::new()
            },
        }
    }

    /// Returns the kept bytes for `key`, or calls `render` and keeps the result if there is room. Other callers with
    /// the same key wait for `render`; those with other keys do not.
    pub fn get_or_render(&self, key: &RenderKey, render: impl FnOnce() -> Bytes) -> Bytes {
        self.get_or_render_push((key.dialect, 0, &key.filter), Self::KEPT_MAX, render)
    }

    /// As [`Renders::get_or_render`], for a key that consists of a dialect, the token of a push and a filter. The result is kept
    /// only if there are fewer than `kept_max` renderings.
    pub fn get_or_render_push(&self, key: (u16, u64, &str), kept_max: usize, render: impl FnOnce() -> Bytes) -> Bytes {
        self.keep(key, kept_max, render).unwrap_or_else(|render| render())
    }

    /// As [`Renders::get_or_render`], for bytes that are only worth rendering if they are kept. `None` if there is no room.
    pub fn get_or_render_if_room(&self, key: &RenderKey, render: impl FnOnce() -> Bytes) -> Option<Bytes> {
        self.keep((key.dialect, 0, &key.filter), Self::KEPT_MAX, render).ok()
    }

    /// Gives `render` back if there is no room for its result.
    fn keep<R: FnOnce() -> Bytes>(&self, key: (u16, u64, &str), kept_max: usize, render: R) -> Result<Bytes, R> {
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        let found = kept.iter().find(|it| (it.dialect, it.token, &*it.filter) == key);
        let place = match found.map(|it| &it.bytes) {
            Some(place) => match place.get() {
                Some(bytes) => return Ok(bytes.clone()),
                None => place.clone(),
            },
            None if kept.len() >= kept_max.min(Self::KEPT_MAX) => return Err(render),
            None => {
                let (place, (dialect, token, filter)) = (Arc::<OnceLock<Bytes>>::default(), key);
                kept.push(Render {
                    dialect,
                    token,
                    filter: filter.into(),
                    bytes: place.clone(),
                });
                place
            }
        };
        drop(kept);
        Ok(place.get_or_init(render).clone())
    }
}

impl std::fmt::Debug for Renders {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Renders")
    }
}

/// The state of a service at one moment. It never changes: a change to the service creates the next snapshot.
#[derive(Debug)]
pub struct ServiceSnapshot {
    pub key: ServiceKey,
    /// The number of this snapshot. It grows with each snapshot of the service on this node.
    pub revision: u64,
    /// Milliseconds since the Unix epoch by the hybrid clock. It grows with each snapshot of the service on this node,
    /// and is never older than a change in the snapshot. Clients receive it as `lastRefTime`.
    ///
    /// It goes back only if the clock of the node was far ahead and is corrected while nobody subscribes to the service.
    pub stamp_ms: u64,
    /// Whether the service exists. If not, the snapshot is empty.
    pub exists: bool,
    /// All instances of both kinds, as their clients and operators have set them, sorted by address and kind. Clients get only
    /// [`ServiceSnapshot::offered`].
    pub instances: Box<[Arc<Instance>]>,
    pub withheld: Withheld,
    pub settings: Arc<ServiceSettings>,
    /// The latest change in this snapshot. `None` if the service has never changed.
    pub trace: Option<Trace>,
    pub renders: Renders,
}

impl ServiceSnapshot {
    /// Returns a snapshot of a service without settings. Its timestamp equals its revision.
    pub fn new(key: ServiceKey, revision: u64, instances: impl IntoIterator<Item = Arc<Instance>>) -> Self {
        Self {
            key,
            revision,
            stamp_ms: revision,
            exists: true,
            instances: instances.into_iter().collect(),
            withheld: Withheld::default(),
            settings: Arc::default(),
            trace: None,
            renders: Renders::default(),
        }
    }

    /// Returns the entries of all instances, in their order.
    pub fn entries(&self) -> impl Iterator<Item = ListEntry<'_>> + Clone {
        self.instances.iter().map(|instance| self.entry(instance))
    }

    /// Returns the entry of an instance of this list.
    pub fn entry<'a>(&'a self, instance: &'a Arc<Instance>) -> ListEntry<'a> {
        self.withheld.entry(instance)
    }

    /// Returns the instances that clients get: those that are enabled and not withheld. They can be unhealthy.
    pub fn offered(&self) -> impl Iterator<Item = &Arc<Instance>> + Clone {
        self.instances.iter().filter(|instance| self.offers(instance))
    }

    /// Whether clients get an instance of this list.
    pub fn offers(&self, instance: &Instance) -> bool {
        instance.enabled && self.withheld.reason(instance).is_none()
    }

    /// Appends the offered instances that `is_listed` selects to `out`, each as `encode` writes it.
    ///
    /// In a large service, `encode` is called only for instances that have changed since the last call with this `format`. So
    /// its bytes may depend only on the instance, the name of the service and the format. There must be few formats.
    pub fn write_instances<'a>(
        &'a self,
        format: u16,
        out: &mut Vec<u8>,
        is_listed: impl Fn(&Instance) -> bool,
        mut encode: impl FnMut(&'a Instance, &mut Vec<u8>),
    ) {
        let is_listed = |instance: &Instance| self.offers(instance) && is_listed(instance);
        if self.instances.len() >= EncodedInstances::INSTANCES_MIN {
            let encoded = self.renders.instances.get_or_init(Arc::default);
            return encoded.write(&self.instances, format, out, is_listed, encode);
        }
        for instance in self.instances.iter().filter(|instance| is_listed(instance)) {
            encode(instance, out);
        }
    }

    /// The clusters that have settings or instances.
    pub fn clusters(&self) -> BTreeMap<ClusterName, ClusterSettings> {
        let mut clusters = self.settings.clusters.clone();
        for instance in &self.instances {
            if !clusters.contains_key(&instance.cluster) {
                clusters.insert(instance.cluster.clone(), ClusterSettings::default());
            }
        }
        clusters
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Barrier;
    use std::sync::atomic::{AtomicUsize, Ordering};

    fn key(filter: &str) -> RenderKey {
        RenderKey {
            dialect: 1,
            filter: filter.into(),
        }
    }

    #[test]
    fn threads_that_ask_at_once_render_once_and_share_the_bytes() {
        for _ in 0..200 {
            let (renders, count, start) = (Renders::default(), AtomicUsize::new(0), Barrier::new(8));
            let ask = || {
                start.wait();
                renders.get_or_render(&key(""), || {
                    count.fetch_add(1, Ordering::SeqCst);
                    (0..100).for_each(|_| std::thread::yield_now());
                    Bytes::from(vec![0; 100])
                })
            };
            let places: Vec<_> = std::thread::scope(|scope| {
                let asking: Vec<_> = (0..8).map(|_| scope.spawn(ask)).collect();
                asking
                    .into_iter()
                    .map(|it| it.join().unwrap().as_ptr() as usize)
                    .collect()
            });
            assert_eq!(count.load(Ordering::SeqCst), 1);
            assert!(places.iter().all(|place| *place == places[0]));
        }
    }

    #[test]
    fn a_change_in_a_large_service_encodes_only_the_instances_that_have_changed() {
        let instance = |port: u16, healthy| {
            let key = crate::InstanceKey::new(crate::Host::parse("h").unwrap(), port);
            Arc::new(Instance {
                healthy,
                ..Instance::new(key, crate::Kind::Ephemeral)
            })
        };
        let encode = |instance: &Instance| format!("{} {},", instance.key.port, instance.healthy);
        let written = |snapshot: &ServiceSnapshot, format| {
            let (mut out, mut ports) = (Vec::new(), Vec::new());
            snapshot.write_instances(
                format,
                &mut out,
                |_| true,
                |instance, out| {
                    ports.push(instance.key.port);
                    out.extend(encode(instance).bytes());
                },
            );
            let whole: String = snapshot.instances.iter().map(|it| encode(it)).collect();
            assert_eq!(out, whole.as_bytes());
            ports
        };
        let service = ServiceKey::parse("public", "g", "s").unwrap();
        let first = ServiceSnapshot::new(service.clone(), 1, (1..1_000).map(|port| instance(port, true)));
        assert_eq!(written(&first, 0).len(), 999);
        let ports = (0..=1_000).filter(|port| !(5..10).contains(port));
        let second = ServiceSnapshot {
            renders: first.renders.next(996),
            ..ServiceSnapshot::new(service, 2, ports.map(|port| instance(port, port != 77)))
        };
        assert_eq!(written(&second, 0), [0, 77, 1_000]);
        assert_eq!(written(&second, 1).len(), 996, "another format");
        assert_eq!(written(&first, 0), [5, 6, 7, 8, 9, 77], "an earlier snapshot");
    }

    #[test]
    fn a_rendering_without_room_is_returned_and_not_kept() {
        let renders = Renders::default();
        for n in 0..Renders::KEPT_MAX {
            renders.get_or_render(&key(&n.to_string()), || Bytes::from_static(b"kept"));
        }
        assert_eq!(
            renders.get_or_render_if_room(&key("more"), || panic!("it has no room")),
            None
        );
        for bytes in ["once", "again"] {
            assert_eq!(renders.get_or_render(&key("more"), || Bytes::from(bytes)), bytes);
        }
        assert_eq!(
            renders.get_or_render(&key("0"), || Bytes::from_static(b"not this")),
            "kept"
        );
    }
}
