//! The question that any member answers: who it is, whether it knows of a group, and where its log ends.

use crate::node::Node;
use crate::wire::{Hello, HelloResponse, Operation, Outcome};
use muster_model::MemberId;
use std::time::Duration;

/// Timeout for the answer of a member.
pub(crate) const HELLO_WITHIN: Duration = Duration::from_millis(500);

/// Asks other members whether they know of a group. Returns the answers that arrive in time.
pub(crate) async fn say_hello(node: &Node, others: &[MemberId], founders_hash: u64) -> Vec<(u64, HelloResponse)> {
    let deadline = node.clock.now() + HELLO_WITHIN;
    let asked = others.iter().map(|other| async move {
        let hello = Operation::Hello(Hello {
            founders_hash,
            known_level: node.levels.known().0,
            marker: node.folder.marker,
        });
        match node.ask_member(*other, hello, deadline).await {
            Outcome::Hello(answer) => {
                node.founder_knows(*other, answer.known_level);
                Some((other.0, answer))
            }
            _ => None,
        }
    });
    let answers = futures_util::future::join_all(asked).await;
    answers.into_iter().flatten().collect()
}
