//! Asks the resolver of the operating system.

use crate::denial;
use crate::name::{Answer, Cause};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::io;
use std::net::ToSocketAddrs;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The most lookups that wait for a thread. Further ones fail, which leaves their names the last answer.
const WAITING_MAX: usize = 4_096;
/// A lookup that has waited longer fails too. Otherwise names that hang would delay all others long after their callers have gone.
const WAIT_MAX: Duration = Duration::from_secs(30);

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
    /// At most one lookup for each name, with the time at which it was asked for.
    waiting: VecDeque<(String, Instant, OnAnswer)>,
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
        if queue.waiting.len() >= WAITING_MAX {
            drop(queue);
            return on_answer(Err(overloaded()));
        }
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
        queue.waiting.push_back((name, Instant::now(), on_answer));
    }
}

fn work(queue: &Mutex<Queue>) {
    loop {
        let mut locked = queue.lock();
        let Some((name, asked, on_answer)) = locked.waiting.pop_front() else {
            locked.threads -= 1;
            return;
        };
        drop(locked);
        if asked.elapsed() > WAIT_MAX {
            on_answer(Err(overloaded()));
            continue;
        }
        let found = (name.as_str(), 0).to_socket_addrs().map_err(|error| cause_of(&error));
        let found = found.map_err(|cause| confirmed(cause, &name));
        on_answer(found.map(|found| found.map(|address| address.ip()).collect()));
    }
}

fn confirmed(cause: Cause, name: &str) -> Cause {
    let servers = || Vec::from_iter(denial::name_servers().into_iter().map(|ip| (ip, 53).into()));
    match cause {
        Cause::NoSuchName if denial::all_fail(&servers(), name) => {
            Cause::Failed("none answers for this name".to_owned())
        }
        cause => cause,
    }
}

fn overloaded() -> Cause {
    Cause::Failed("too many lookups are waiting".to_owned())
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

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_lookup_fails_if_the_queue_is_full_or_it_has_waited_too_long() {
        let (system, answers) = (System::new(0), Arc::<Mutex<Vec<Answer>>>::default());
        for _ in 0..=WAITING_MAX {
            let answers = Arc::clone(&answers);
            let on_answer = move |answer| answers.lock().push(answer);
            system.look_up("localhost".to_owned(), Box::new(on_answer));
        }
        assert_eq!(*answers.lock(), [Err(overloaded())]);

        tokio::time::advance(2 * WAIT_MAX).await;
        system.queue.lock().threads = 1;
        work(&system.queue);
        assert_eq!(*answers.lock(), vec![Err(overloaded()); WAITING_MAX + 1]);
    }
}
