//! Services under the empty namespace id. Nacos keeps it apart from `public`, and only its gRPC API shows it. nacos-sdk-python 2 uses it
//! if no namespace is set. muster lists these instances in `public`.

use crate::merge::{MergeBase, StoredBase};
use crate::nacos::instances::NacosInstance;
use crate::node::Node;
use crate::reader::Connection;
use crate::{Error, stored};
use muster_model::ServiceKey;

fn mark(node: &Node, service: &ServiceKey) -> StoredBase {
    StoredBase::read(&node.parts.persistent, format!("blank/{}", stored::name_of(service)))
}

/// Whether clients have registered the service there. Then its callers may look there too, so the copies go there as well.
pub(crate) fn is_used(node: &Node, service: &ServiceKey) -> bool {
    mark(node, service).base.digest.is_some()
}

/// Returns the originals under the empty id.
pub(crate) async fn originals(link: Connection<'_>, service: &ServiceKey) -> Result<Vec<NacosInstance>, Error> {
    let Connection { reader, node, .. } = link;
    let is_blank = reader.with_service(service, |state| state.is_blank) || is_used(node, service);
    let Some(grpc) = link.grpc.filter(|_| is_blank) else {
        return Ok(Vec::new());
    };
    let (mut listed, id) = (grpc.blank_instances(service).await?, reader.source.record().id);
    listed.retain(|it| !it.is_copy_by(&id));
    if !listed.is_empty() && node.may_write() {
        mark(node, service)
            .replace(MergeBase::of(Some("")), &node.parts.persistent, node.deadline())
            .await?;
    }
    Ok(listed)
}
