//! Keeps the encoded instances of a large service from one snapshot to the next.

use crate::Instance;
use std::sync::{Arc, Mutex, PoisonError};

/// The instances of one service in each format that was asked for, as they were in the last list of that format.
#[derive(Default)]
pub(crate) struct EncodedInstances(Mutex<Vec<(u16, Vec<Encoded>)>>);

struct Encoded {
    instance: Arc<Instance>,
    /// `None` until a list contains the instance.
    bytes: Option<Box<[u8]>>,
}

impl EncodedInstances {
    /// Smaller services keep nothing. Their lists are encoded in a fraction of a millisecond, and most services are small.
    pub(crate) const INSTANCES_MIN: usize = 256;

    /// As [`ServiceSnapshot::write_instances`](crate::ServiceSnapshot::write_instances).
    pub(crate) fn write<'a>(
        &self,
        instances: &'a [Arc<Instance>],
        format: u16,
        out: &mut Vec<u8>,
        is_listed: impl Fn(&Instance) -> bool,
        mut encode: impl FnMut(&'a Instance, &mut Vec<u8>),
    ) {
        let mut formats = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let known = formats.iter().position(|(known, _)| *known == format);
        let before = known.map(|place| formats.swap_remove(place).1).unwrap_or_default();
        // Both are sorted, so one pass finds the instances that have not changed.
        let mut before = before.into_iter().peekable();
        let mut after = Vec::with_capacity(instances.len());
        for instance in instances {
            let is_same = |old: &Encoded| Arc::ptr_eq(&old.instance, instance) || old.instance == *instance;
            let is_gone = |old: &Encoded| {
                !is_same(old) && (&old.instance.key, old.instance.kind) <= (&instance.key, instance.kind)
            };
            while before.next_if(is_gone).is_some() {}
            let mut kept = before.next_if(is_same).unwrap_or_else(|| Encoded {
                instance: instance.clone(),
                bytes: None,
            });
            if is_listed(instance) {
                if let Some(bytes) = &kept.bytes {
                    out.extend_from_slice(bytes);
                } else {
                    let start = out.len();
                    encode(instance, out);
                    kept.bytes = Some(out[start..].into());
                }
            }
            after.push(kept);
        }
        formats.push((format, after));
    }
}
