//! Writes the `hosts` of a list. Those of a large service are copied from its previous list, unless they have changed.

use muster_model::{Instance, ServiceSnapshot};
use serde::Serialize;

/// How an instance is encoded.
#[derive(Clone, Copy)]
pub(crate) enum HostFormat {
    Http,
    /// With the name of the service without its group.
    HttpBare,
    Grpc,
    /// Without the fields that follow from the metadata.
    GrpcShort,
    /// Its part of the hash of a list.
    Hash,
}

impl HostFormat {
    /// The number for [`ServiceSnapshot::write_instances`]. A protected list shows all instances as healthy, so it has other bytes.
    pub(crate) fn number(self, protected: bool) -> u16 {
        2 * self as u16 + u16::from(protected)
    }
}

/// Appends a JSON array with the offered instances that `is_listed` selects.
pub(crate) fn write_hosts<'a, H: Serialize>(
    out: &mut Vec<u8>,
    snapshot: &'a ServiceSnapshot,
    format: u16,
    is_listed: impl Fn(&Instance) -> bool,
    host: impl Fn(&'a Instance) -> H,
) {
    // An instance with a little metadata takes about this many bytes.
    out.reserve(512 + 512 * snapshot.instances.len().min(4_096));
    out.push(b'[');
    snapshot.write_instances(format, out, is_listed, |instance, out| {
        serde_json::to_writer(&mut *out, &host(instance)).expect("the keys are strings");
        out.push(b',');
    });
    out.pop_if(|last| *last == b',');
    out.push(b']');
}

/// The value of `hosts` in a list for [`with_hosts`].
pub(crate) const NO_HOSTS: [(); 0] = [];

/// Returns the JSON of `list`, whose `hosts` are [`NO_HOSTS`], with those that `write` appends.
pub(crate) fn with_hosts(list: &impl Serialize, write: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let json = serde_json::to_vec(list).expect("the keys are strings");
    // No text can contain this, because its quotes would be escaped.
    let member = br#""hosts":[]"#;
    let end = memchr::memmem::find(&json, member).expect("a list has hosts") + member.len();
    let mut bytes = json[..end - "[]".len()].to_vec();
    write(&mut bytes);
    bytes.extend_from_slice(&json[end..]);
    bytes
}
