//! The codes of the latest refusals.
//!
//! Programs construct `Error::Refused` and match all its fields, so it cannot get a field for the code. A server always sends the same
//! code with the same message, so the code is kept here, and found by server and message.

use muster_model::ErrorKind;
use std::collections::VecDeque;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Mutex, PoisonError};

const KEPT_MAX: usize = 1_024;

#[derive(Clone, Copy)]
pub(crate) enum SentCode {
    Known(ErrorKind),
    OfLaterVersion,
}

/// Oldest first. A hash stands for server and message, so that long messages take no room.
static LATEST: Mutex<VecDeque<(u64, SentCode)>> = Mutex::new(VecDeque::new());

pub(crate) fn remember(server: &str, message: &str, code: &str) {
    let code = ErrorKind::from_code(code).map_or(SentCode::OfLaterVersion, SentCode::Known);
    let key = key(server, message);
    let mut latest = LATEST.lock().unwrap_or_else(PoisonError::into_inner);
    latest.retain(|(known, _)| *known != key);
    if latest.len() == KEPT_MAX {
        latest.pop_front();
    }
    latest.push_back((key, code));
}

pub(crate) fn recall(server: &str, message: &str) -> Option<SentCode> {
    let key = key(server, message);
    let latest = LATEST.lock().unwrap_or_else(PoisonError::into_inner);
    latest.iter().find(|(known, _)| *known == key).map(|(_, code)| *code)
}

fn key(server: &str, message: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    (server, message).hash(&mut hasher);
    hasher.finish()
}
