//! The ids of new namespaces.

use muster_model::NamespaceId;
use muster_naming::random_namespace_id;
use muster_wire::Refusal;

/// Reads the id of a new namespace. Without one, it gets a random id.
pub fn new_id(text: Option<&str>) -> Result<NamespaceId, Refusal> {
    let text = text.map(str::trim).filter(|text| !text.is_empty());
    text.map_or_else(|| Ok(random_namespace_id()), |text| Ok(NamespaceId::parse(text)?))
}
