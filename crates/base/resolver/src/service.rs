//! Asks the resolver of the operating system.

use crate::name::{Answer, Cause};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::io;
use std::net::ToSocketAddrs;
use std::sync::Arc;

/// What `getaddrinfo` says of a name without an address in glibc, musl and macOS. The standard library passes on only the text.
const NO_SUCH_NAME: [&str; 5] = [
    "Name or service not known",
    "No address associated with hostname",
    "Name does not resolve",
    "Name has no usable address",
    "nodename nor servname provided",
];
/// The same in Windows: `WSAHOST_NOT_FOUND` and `WSANO_DATA`.
const NO_SUCH_NAME_CODES: [i32; 2] = [11_001, 11_004];

pub(crate) type OnAnswer = Box<dyn FnOnce(Answer) + Send>;

pub(crate) trait NameService: Send + Sync {
    /// Starts a lookup without blocking, and calls `on_answer` exactly once.
    fn look_up(&self, name: String, on_answer: OnAnswer);
}

/// Calls `getaddrinfo` on threads that exist only while there are lookups.
pub(crate) struct System {
    threads_max: usize,
    queue: Arc<Mutex<Queue>>,
}

#[derive(Default)]
struct Queue {
    /// At most one lookup for each name.
    waiting: VecDeque<(String, OnAnswer)>,
    threads: usize,
}

impl System {
    pub(crate) fn new(threads_max: usize) -> Self {
        let queue = Arc::default();
        Self { threads_max, queue }
    }
}

impl NameService for System {
    fn look_up(&self, name: String, on_answer: OnAnswer) {
        let mut queue = self.queue.lock();
        if queue.threads < self.threads_max {
            let shared = Arc::clone(&self.queue);
            let thread = std::thread::Builder::new().name("muster-lookup".to_owned());
            match thread.spawn(move || work(&shared)) {
                Ok(_) => queue.threads += 1,
                Err(error) if queue.threads == 0 => {
                    drop(queue);
                    return on_answer(Err(Cause::Failed(error.to_string())));
                }
                // A running thread takes the lookup.
                Err(_) => {}
            }
        }
        queue.waiting.push_back((name, on_answer));
    }
}

fn work(queue: &Mutex<Queue>) {
    loop {
        let mut locked = queue.lock();
        let Some((name, on_answer)) = locked.waiting.pop_front() else {
            locked.threads -= 1;
            return;
        };
        drop(locked);
        let found = (name.as_str(), 0).to_socket_addrs().map_err(|error| cause_of(&error));
        on_answer(found.map(|found| found.map(|address| address.ip()).collect()));
    }
}

fn cause_of(error: &io::Error) -> Cause {
    let text = error.to_string();
    let has_code = error
        .raw_os_error()
        .is_some_and(|code| NO_SUCH_NAME_CODES.contains(&code));
    if has_code || NO_SUCH_NAME.iter().any(|known| text.contains(known)) {
        return Cause::NoSuchName;
    }
    let reason = text.trim_start_matches("failed to lookup address information: ");
    Cause::Failed(reason.to_owned())
}
