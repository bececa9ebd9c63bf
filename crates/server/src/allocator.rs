//! The memory allocator of optimised builds on Linux (docs/adr/009-idle-memory.md).

use std::time::Duration;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const PURGE_EVERY: Duration = Duration::from_secs(1);

/// Returns free memory to the system from now on. By itself, mimalloc does that only while the program allocates, so the memory of a
/// burst would stay. Returning it at once would cost a system call and page faults for each reuse.
pub(crate) fn start_purging() {
    std::thread::spawn(|| {
        loop {
            std::thread::sleep(PURGE_EVERY);
            mimalloc::collect(true);
        }
    });
}
