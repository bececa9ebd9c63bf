//! A state machine in memory for tests.

use crate::hash_history::HashHistory;
use crate::level::Level;
use crate::state_machine::{Applied, Entry, Frozen, StateMachine};
use bytes::Bytes;
use parking_lot::Mutex;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, Read, Write};
use std::sync::Arc;

/// A state machine that stores all commands in order. Its response is `"<index>:<number of earlier commands>"`.
///
/// The command `level N` raises its level.
#[derive(Clone, Default)]
pub struct Journal(Arc<Mutex<Content>>);

#[derive(Clone, Default)]
struct Content {
    applied: Option<Applied>,
    commands: Vec<Bytes>,
    /// Number of restored snapshots.
    restored: usize,
    fails: bool,
    /// Commands are answered, but not stored.
    skips: bool,
    hash: u64,
    hashes: HashHistory,
    /// The level of the commands, if one has raised it.
    level: Option<Level>,
    /// The highest known level, if it is not the newest.
    known_level: Option<Level>,
}

impl Content {
    fn push(&mut self, command: Bytes) {
        let mut hasher = DefaultHasher::new();
        (self.hash, &command).hash(&mut hasher);
        self.hash = hasher.finish();
        self.commands.push(command);
    }
}

fn level_of(command: &[u8]) -> Option<Level> {
    let number = str::from_utf8(command.strip_prefix(b"level ")?).ok()?;
    number.parse().ok().map(Level)
}

impl Journal {
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates the journal of a binary that knows `level` and no higher one.
    pub fn knowing(level: Level) -> Self {
        let journal = Self::new();
        journal.0.lock().known_level = Some(level);
        journal
    }

    pub fn commands(&self) -> Vec<Bytes> {
        self.0.lock().commands.clone()
    }

    /// Returns how often the state was replaced by a snapshot.
    pub fn restored(&self) -> usize {
        self.0.lock().restored
    }

    /// Makes `apply` skip all commands, as a binary that does not know them might.
    pub fn skip(&self, skips: bool) {
        self.0.lock().skips = skips;
    }

    /// Makes all later calls of `apply` fail.
    pub fn fail(&self) {
        self.0.lock().fails = true;
    }
}

impl StateMachine for Journal {
    fn applied(&self) -> Option<Applied> {
        self.0.lock().applied.clone()
    }

    fn apply(&self, entries: Vec<Entry>, applied: Applied) -> io::Result<Vec<Bytes>> {
        let mut content = self.0.lock();
        if content.fails {
            return Err(io::Error::other("the journal is torn"));
        }
        let level = entries.iter().filter_map(|entry| level_of(&entry.command)).max();
        if level > Some(content.known_level.unwrap_or(Level::NEWEST)) {
            return Err(io::Error::new(io::ErrorKind::Unsupported, "the level is not known"));
        }
        content.level = content.level.max(level);
        assert!(
            content
                .applied
                .as_ref()
                .is_none_or(|before| before.position < applied.position)
        );
        let answers = entries
            .into_iter()
            .map(|entry| {
                let answer = format!("{}:{}", entry.index, content.commands.len());
                if !content.skips {
                    content.push(entry.command);
                }
                let hash = content.hash;
                content.hashes.record(entry.index, hash);
                answer.into()
            })
            .collect();
        let hash = content.hash;
        content.hashes.record(applied.position.index, hash);
        content.applied = Some(applied);
        Ok(answers)
    }

    /// Only for single entries, so that the tests use both ways.
    fn is_quick(&self, entries: &[Entry]) -> bool {
        entries.len() <= 1
    }

    fn hash_at(&self, index: u64) -> Option<u64> {
        self.0.lock().hashes.at(index)
    }

    fn level(&self) -> Level {
        self.0.lock().level.unwrap_or(Level::FIRST)
    }

    fn known_level(&self) -> Level {
        self.0.lock().known_level.unwrap_or(Level::NEWEST)
    }

    fn cluster_id(&self) -> Option<u64> {
        None
    }

    fn freeze(&self) -> Box<dyn Frozen> {
        Box::new(FrozenJournal(self.0.lock().clone()))
    }

    fn restore(&self, source: &mut dyn Read, applied: Applied) -> io::Result<()> {
        let mut bytes = Vec::new();
        source.read_to_end(&mut bytes)?;
        let mut commands = Vec::new();
        let mut rest = bytes.as_slice();
        while let Some((length, after)) = rest.split_first_chunk::<4>() {
            let length = u32::from_le_bytes(*length) as usize;
            let command = after.get(..length).ok_or(io::ErrorKind::InvalidData)?;
            commands.push(Bytes::copy_from_slice(command));
            rest = &after[length..];
        }
        let mut content = self.0.lock();
        content.level = commands.iter().filter_map(|command| level_of(command)).max();
        (content.commands, content.hash) = (Vec::new(), 0);
        commands.into_iter().for_each(|command| content.push(command));
        content.hashes = HashHistory::starting_at(applied.position.index, content.hash);
        content.applied = Some(applied);
        content.restored += 1;
        Ok(())
    }
}

struct FrozenJournal(Content);

impl Frozen for FrozenJournal {
    fn applied(&self) -> Option<Applied> {
        self.0.applied.clone()
    }

    fn write_to(self: Box<Self>, sink: &mut dyn Write) -> io::Result<()> {
        for command in &self.0.commands {
            sink.write_all(&(command.len() as u32).to_le_bytes())?;
            sink.write_all(command)?;
        }
        Ok(())
    }
}
