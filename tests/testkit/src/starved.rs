//! A process that gets little time on a core.

use crate::node::Node;
use anyhow::Context;
use rustix::process::{Pid, Signal, kill_process};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// Pauses a node again and again, until this value is dropped. Drop it before the node ends: another process could get its id.
#[derive(Debug)]
pub struct Starved(Option<(mpsc::Sender<()>, JoinHandle<()>)>);

impl Starved {
    /// Lets a node run for `percent` of each `period`.
    ///
    /// # Errors
    /// Fails if the node does not run.
    pub fn new(node: &Node, percent: u32, period: Duration) -> anyhow::Result<Self> {
        let pid = node.pid().and_then(|pid| Pid::from_raw(pid.try_into().ok()?));
        let pid = pid.with_context(|| format!("node {} does not run", node.id))?;
        let running = period * percent / 100;
        let (end, ended) = mpsc::channel();
        let pausing = thread::spawn(move || {
            while ended.recv_timeout(running) == Err(RecvTimeoutError::Timeout) {
                // The test notices by itself if the node has ended.
                let _ = kill_process(pid, Signal::STOP);
                thread::sleep(period - running);
                let _ = kill_process(pid, Signal::CONT);
            }
        });
        Ok(Self(Some((end, pausing))))
    }
}

impl Drop for Starved {
    fn drop(&mut self) {
        if let Some((end, pausing)) = self.0.take() {
            drop(end);
            let _ = pausing.join();
        }
    }
}
