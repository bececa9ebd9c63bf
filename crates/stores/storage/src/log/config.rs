//! Settings of the log.

use std::path::PathBuf;

/// When the log syncs what it has written.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Sync {
    /// Before any write is reported as done.
    #[default]
    Always,
    /// Never. A crash of the machine loses acknowledged writes. For benchmarks only.
    Never,
}

#[derive(Clone, Debug)]
pub struct LogConfig {
    pub folder: PathBuf,
    pub sync: Sync,
    /// The log starts a new segment when the current one is larger than this.
    pub segment_bytes: u64,
    /// Memory for the newest entries. Older ones are read from the segments.
    pub cache_bytes: usize,
    /// Payload that may wait for the flusher. `RaftLog::when_room` reports when there is room.
    pub queue_bytes: usize,
}

impl LogConfig {
    pub fn new(folder: PathBuf) -> Self {
        Self {
            folder,
            sync: Sync::Always,
            segment_bytes: 16 << 20,
            // Followers read what was written a moment ago. This is 20,000 registrations.
            cache_bytes: 4 << 20,
            queue_bytes: 64 << 20,
        }
    }
}
