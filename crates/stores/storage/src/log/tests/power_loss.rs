//! Random calls and power losses, compared with a model of the log.

use super::*;
use proptest::prelude::*;

/// A call between two power losses.
#[derive(Clone, Debug)]
enum Step {
    Append { count: u64, bytes: usize },
    Vote,
    Truncate { back: u64 },
    Purge { back: u64 },
    Wait,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => (1..6_u64, 1..2_000_usize).prop_map(|(count, bytes)| Step::Append { count, bytes }),
        2 => Just(Step::Vote),
        1 => (0..4_u64).prop_map(|back| Step::Truncate { back }),
        1 => (0..20_u64).prop_map(|back| Step::Purge { back }),
        2 => Just(Step::Wait),
    ]
}

/// The expected content of the log after a call.
#[derive(Clone, Default, Debug, PartialEq)]
struct Model {
    purged: Option<u64>,
    entries: Vec<LogEntry>,
    vote: Option<Vote>,
}

impl Model {
    fn next(&self) -> u64 {
        self.entries
            .last()
            .map(|entry| entry.position.index + 1)
            .or(self.purged.map(|purged| purged + 1))
            .unwrap_or(0)
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 150, ..ProptestConfig::default() })]

    /// Guarantee 3 of the log: after a power loss it has one of the states between the last acknowledged call and the
    /// last call.
    #[test]
    fn nothing_acknowledged_is_lost_in_a_power_loss(seed: u64, lives in prop::collection::vec(prop::collection::vec(step(), 1..25), 1..6)) {
        let disk = FaultyDisk::new(seed);
        let mut model = Model::default();
        let mut term = 1;
        for life in lives {
            let small = LogConfig { segment_bytes: 8_000, cache_bytes: 10_000, ..config() };
            let log = try_open(&disk, small).unwrap();
            // `states[n]` is the state after n records. The flusher may have stopped after any of them.
            let mut states = vec![model.clone()];
            let acked = Arc::new(std::sync::atomic::AtomicUsize::new(0));
            let ack = |number: usize| -> Done {
                let acked = acked.clone();
                Box::new(move |result| { if result.is_err() { return } acked.fetch_max(number, std::sync::atomic::Ordering::SeqCst); })
            };
            for step in life {
                match step {
                    Step::Append { count, bytes } => {
                        let mut added = Vec::new();
                        for _ in 0..count {
                            let entry = entry_in(term, model.next(), bytes);
                            model.entries.push(entry.clone());
                            added.push(entry);
                            states.push(model.clone());
                        }
                        log.append(added, ack(states.len() - 1)).unwrap();
                    }
                    Step::Vote => {
                        term += 1;
                        model.vote = Some(vote(term));
                        states.push(model.clone());
                        log.save_vote(vote(term), ack(states.len() - 1)).unwrap();
                    }
                    Step::Truncate { back } => {
                        let keep = model.entries.len().saturating_sub(back as usize);
                        model.entries.truncate(keep);
                        states.push(model.clone());
                        log.truncate_after(model.next().checked_sub(1)).unwrap();
                    }
                    Step::Purge { back } => {
                        let Some(last) = model.entries.last() else { continue };
                        let upto = last.position.index.saturating_sub(back);
                        let Some(upto) = model.entries.iter().find(|entry| entry.position.index == upto) else { continue };
                        let upto = upto.position;
                        model.purged = Some(upto.index);
                        model.entries.retain(|entry| entry.position.index > upto.index);
                        states.push(model.clone());
                        log.purge(upto).unwrap();
                    }
                    Step::Wait => {
                        let number = states.len() - 1;
                        wait(|done| log.flush(done)).unwrap();
                        acked.fetch_max(number, std::sync::atomic::Ordering::SeqCst);
                    }
                }
            }
            let acked = acked.load(std::sync::atomic::Ordering::SeqCst);
            disk.lose_power();
            close(log);
            let log = open(&disk);
            let found = Model {
                purged: log.state().purged.map(|purged| purged.index),
                entries: read(&log, 0..u64::MAX),
                vote: log.state().vote,
            };
            prop_assert!(
                states[acked..].contains(&found),
                "found {found:?}, acknowledged {:?}", states[acked]
            );
            prop_assert_eq!(log.doubt().and_then(|doubt| doubt.lost), None, "a power loss looks like damage");
            model = found;
        }
    }
}
