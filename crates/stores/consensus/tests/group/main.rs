//! Whole Raft groups in one thread, on a paused clock.

mod bootstrap;
mod broken_links;
mod cluster;
mod damaged_logs;
mod disks;
mod divergence;
mod founding;
mod hostile;
mod leaders;
mod levels;
mod lost_ends;
mod membership;
mod partial_failures;
mod repairs;
mod restarts;
mod slow_clusters;
mod state_ahead_of_log;
mod strays;
mod writes;
