//! Services under the empty namespace id. Nacos keeps it apart from `public`, and only its gRPC API shows it. nacos-sdk-python 2 uses it
//! if no namespace is set. muster lists these instances in `public`.

use crate::Error;
use crate::merge::{MergeBase, StoredBase};
use crate::nacos::instances::NacosInstance;
use crate::node::Node;
use crate::reader::Connection;
use muster_model::{NamespaceId, ServiceKey};
use std::time::Duration;

/// Nacos names a service without instances for a while. It is read for this time after it was last named.
const NAMED_FOR: Duration = Duration::from_secs(60);

fn mark(node: &Node) -> StoredBase {
    StoredBase::read(&node.parts.persistent, "blank".to_owned())
}

/// Whether any client has registered under the empty id. Nacos does not tell which services such clients look for.
pub(crate) fn has_clients(node: &Node) -> bool {
    mark(node).base.digest.is_some()
}

/// Whether the copies of a service go to the empty id as well.
pub(crate) fn is_used(node: &Node, service: &ServiceKey) -> bool {
    *service.namespace() == NamespaceId::public() && has_clients(node)
}

/// Whether Nacos has lately named the service under the empty id.
pub(crate) fn is_named(link: Connection<'_>, service: &ServiceKey) -> bool {
    let named_at = link.reader.with_service(service, |state| state.blank_at);
    named_at.is_some_and(|at| link.node.now() < at + NAMED_FOR)
}

/// Returns the originals under the empty id.
pub(crate) async fn originals(link: Connection<'_>, service: &ServiceKey) -> Result<Vec<NacosInstance>, Error> {
    let Connection { reader, node, .. } = link;
    let Some(grpc) = link.grpc.filter(|_| is_used(node, service) || is_named(link, service)) else {
        return Ok(Vec::new());
    };
    let (mut listed, id) = (grpc.blank_instances(service).await?, reader.source.record().id);
    listed.retain(|it| !it.is_copy_by(&id));
    if !listed.is_empty() && node.may_write() {
        let stored = mark(node);
        let marked = stored.replace(MergeBase::of(Some("")), &node.parts.persistent, node.deadline());
        // Another service may have been first.
        marked
            .await
            .or_else(|error| has_clients(node).then_some(()).ok_or(error))?;
    }
    Ok(listed)
}
