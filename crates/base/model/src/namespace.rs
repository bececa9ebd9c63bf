//! The name and the description of a namespace.

/// Name and description of a namespace. A namespace can be used without them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NamespaceInfo {
    pub name: String,
    pub description: String,
}
