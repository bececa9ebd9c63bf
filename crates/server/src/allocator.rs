//! The memory allocator of optimised builds on Linux (docs/adr/009-idle-memory.md).

use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Without optimisation, mimalloc's C code is slower than the system's allocator.
#[cfg(not(debug_assertions))]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const PURGE_EVERY: Duration = Duration::from_secs(1);

/// Counts the purges. Workers park often, and this is cheaper to read than the clock.
static ROUND: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static COLLECTED_IN_ROUND: Cell<u64> = const { Cell::new(0) };
}

/// Returns free memory to the system from now on. By itself, mimalloc does that only while the program allocates, so the memory of a
/// burst would stay. Returning it at once would cost a system call and page faults for each reuse.
pub(crate) fn start_purging(runtime: &mut tokio::runtime::Builder) {
    if cfg!(debug_assertions) {
        return;
    }
    runtime.on_thread_park(collect_own_pages);
    std::thread::spawn(|| {
        loop {
            std::thread::sleep(PURGE_EVERY);
            ROUND.fetch_add(1, Ordering::Relaxed);
            mimalloc::collect(true);
        }
    });
}

/// Only the thread that owns a page can free it.
fn collect_own_pages() {
    let round = ROUND.load(Ordering::Relaxed);
    if COLLECTED_IN_ROUND.replace(round) != round {
        mimalloc::collect(true);
    }
}
