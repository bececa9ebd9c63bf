//! How a node recognizes its own link with Nacos. The address of a Nacos server can lead to muster at any time, and the link must not
//! take muster's lists for those of Nacos.

/// Each HTTP request of the link has this header.
pub const HEADER: &str = "muster-link";
/// The first request of the link on each gRPC connection. Nacos does not know it.
pub const REQUEST: &str = "MusterLinkRequest";
/// The status with which a node answers both: Misdirected Request.
pub const MISDIRECTED: u16 = 421;
pub const REFUSAL: &str = "this is a node of muster, not a Nacos server";
