//! Services under the empty namespace id. Nacos keeps it apart from `public`, and only its gRPC API shows it. nacos-sdk-python 2 uses it
//! if no namespace is set. muster lists these instances in `public`.

use crate::merge::{MergeBase, PREFIX, StoredBase};
use crate::nacos::instances::NacosInstance;
use crate::node::Node;
use crate::reader::Connection;
use crate::{Error, stored};
use muster_model::ServiceKey;
use std::collections::HashSet;
use std::time::Duration;

const START: &str = "blank/";
const MARKS_MAX: usize = 100_000;
/// Nacos names a service without instances for a while. It is read for this time after it was last named.
const NAMED_FOR: Duration = Duration::from_secs(60);

fn mark(node: &Node, service: &ServiceKey) -> StoredBase {
    StoredBase::read(&node.parts.persistent, format!("{START}{}", stored::name_of(service)))
}

/// Returns the services for which [`is_used`] holds.
pub(crate) fn used(node: &Node) -> HashSet<ServiceKey> {
    let marks = StoredBase::all(&node.parts.persistent, START);
    marks
        .filter_map(|it| stored::parse_name(&it.name[START.len()..]))
        .collect()
}

/// Whether Nacos has lately named the service under the empty id.
pub(crate) fn is_named(link: Connection<'_>, service: &ServiceKey) -> bool {
    let named_at = link.reader.with_service(service, |state| state.blank_at);
    named_at.is_some_and(|at| link.node.now() < at + NAMED_FOR)
}

/// Whether clients have registered the service there. Then its callers may look there too, so the copies go there as well.
pub(crate) fn is_used(node: &Node, service: &ServiceKey) -> bool {
    mark(node, service).base.digest.is_some()
}

/// Returns the originals under the empty id.
pub(crate) async fn originals(link: Connection<'_>, service: &ServiceKey) -> Result<Vec<NacosInstance>, Error> {
    let Connection { reader, node, .. } = link;
    let is_marked = is_used(node, service);
    let Some(grpc) = link.grpc.filter(|_| is_marked || is_named(link, service)) else {
        return Ok(Vec::new());
    };
    let (mut listed, id) = (grpc.blank_instances(service).await?, reader.source.record().id);
    listed.retain(|it| !it.is_copy_by(&id));
    if !listed.is_empty() && !is_marked && node.may_write() {
        if node.parts.persistent.count(&format!("{PREFIX}{START}")) >= MARKS_MAX {
            return Err(Error::failed("too many services have the empty namespace id"));
        }
        mark(node, service)
            .replace(MergeBase::of(Some("")), &node.parts.persistent, node.deadline())
            .await?;
    }
    Ok(listed)
}
