//! A name service that a test controls.

use crate::name::Answer;
use crate::service::{NameService, OnAnswer};
use crate::{Cause, Resolver};
use parking_lot::Mutex;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// Gives the same answer for all names. It hangs until it has been given one.
#[derive(Default)]
pub struct NameServer(Mutex<State>);

#[derive(Default)]
struct State {
    answer: Option<Answer>,
    waiting: Vec<OnAnswer>,
    lookups: usize,
}

impl NameServer {
    /// Returns a name server, and a resolver that asks it.
    pub fn start() -> (Arc<Self>, Resolver) {
        let server = Arc::<Self>::default();
        (server.clone(), Resolver::new(server, Duration::from_secs(24 * 3_600)))
    }

    /// Answers the waiting lookups and all further ones.
    pub fn answer(&self, addresses: &[IpAddr]) {
        self.set(&Ok(addresses.to_vec()));
    }

    /// Fails the waiting lookups and all further ones.
    pub fn fail(&self, cause: Cause) {
        self.set(&Err(cause));
    }

    /// Lets further lookups wait.
    pub fn hang(&self) {
        self.0.lock().answer = None;
    }

    pub fn lookups(&self) -> usize {
        self.0.lock().lookups
    }

    fn set(&self, answer: &Answer) {
        let mut state = self.0.lock();
        state.answer = Some(answer.clone());
        for on_answer in state.waiting.drain(..) {
            on_answer(answer.clone());
        }
    }
}

impl NameService for NameServer {
    fn look_up(&self, _name: String, on_answer: OnAnswer) {
        let mut state = self.0.lock();
        state.lookups += 1;
        match &state.answer {
            Some(answer) => on_answer(answer.clone()),
            None => state.waiting.push(on_answer),
        }
    }
}
