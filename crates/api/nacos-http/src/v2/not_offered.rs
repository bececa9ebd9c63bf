//! Why some endpoints of Nacos's API v2 and v3 are not offered.

pub(crate) const MEMBERS: &str = "members are added and removed at /v3/admin/muster/cluster/members";
pub(crate) const LOOKUP: &str = "members are found through the settings and Raft, and there is no other way";
pub(crate) const RAFT: &str = "use transfer-leader and members below /v3/admin/muster/cluster";
pub(crate) const LOADER: &str = "use /v3/admin/core/loader/cluster";
pub(crate) const RESPONSIBLE: &str = "clients can use every member";
pub(crate) const QUOTAS: &str = "the limits are settings of the nodes";
