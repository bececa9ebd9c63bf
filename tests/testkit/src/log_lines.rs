//! Texts that tests look for in the log of a node.
//!
//! A test that expects a text to be absent cannot fail once the text has changed. So all of them stand here, and a test
//! checks that the product still contains them.

pub const CHECKPOINT_DAMAGED: &str = "the checkpoint is damaged and was moved aside";
pub const CPU_STARVED: &str = "cpu_starved";
pub const DISK_SPACE_LOW: &str = "disk space is low; persistent writes are refused";
pub const EPHEMERAL_SNAPSHOT_IGNORED: &str = "ignored the snapshot file of the ephemeral store";
pub const INCOMPLETE_WRITE_REMOVED: &str = "removed an incomplete last write";
pub const LOG_END_IN_DOUBT: &str = "the end of the raft log is in doubt";
pub const LOG_FAILED: &str = "cannot write the raft log";
pub const LOG_SET_ASIDE: &str = "the damaged log is set aside";
pub const MEMBER_ALIVE: &str = "member is alive";
pub const MEMBER_LOST: &str = "member lost";
pub const NO_ADMINISTRATOR: &str = "nobody can log in, because there is no administrator";
pub const PANICKED: &str = "thread panicked";
pub const PEER_REFUSED: &str = "refused a connection to the port for members";
pub const READMISSION_REFUSED: &str = "the cluster has not added this member again yet";
pub const READMITTED: &str = "this member had no log, but the cluster knows it; the leader has added it again";
pub const SLOW_DISK: &str = "slow_disk";
pub const SNAPSHOT_DAMAGED: &str = "a snapshot is damaged and ignored";
