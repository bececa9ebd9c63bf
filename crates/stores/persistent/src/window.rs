//! The answers to recent commands. A proposer that has got no answer looks for it here (`retry`). The first two releases repeat
//! such a command instead: the copy gets the old answer and is not applied again.

use crate::command::RequestId;
use crate::outcome::Outcome;
use crate::proto::{AnswerRecord, BlockRecord};
use crate::record::DecodeError;
use prost::Message;
use std::collections::{HashMap, VecDeque};
use std::ops::Range;

/// Number of answers that are kept. It is a count and not a duration, so that all members forget an answer at the same entry
/// of the log. It is the same in every release. `retry` does not depend on how long it lasts.
pub(crate) const CAPACITY: u64 = 16_384;
/// Number of answers in one record of a checkpoint and in one frame of a snapshot.
pub(crate) const BLOCK: u64 = 512;

/// The last [`CAPACITY`] answers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Window {
    kept: VecDeque<RecordedResponse>,
    by_id: HashMap<RequestId, (u64, Outcome)>,
    /// Number of answers ever remembered, which is the ordinal of the next one.
    next: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RecordedResponse {
    pub(crate) id: RequestId,
    pub(crate) index: u64,
    pub(crate) outcome: Outcome,
}

impl Window {
    pub(crate) fn find(&self, id: RequestId) -> Option<(u64, Outcome)> {
        self.by_id.get(&id).copied()
    }

    pub(crate) fn remember(&mut self, answer: RecordedResponse) {
        if self.kept.len() as u64 == CAPACITY
            && let Some(oldest) = self.kept.pop_front()
        {
            self.by_id.remove(&oldest.id);
        }
        self.by_id.insert(answer.id, (answer.index, answer.outcome));
        self.kept.push_back(answer);
        self.next += 1;
    }

    /// Returns the number of answers ever remembered.
    pub(crate) fn next(&self) -> u64 {
        self.next
    }

    fn ordinals(&self) -> Range<u64> {
        self.next - self.kept.len() as u64..self.next
    }

    /// Returns the numbers of the blocks that contain the answers from ordinal `since` on.
    pub(crate) fn blocks_since(&self, since: u64) -> impl Iterator<Item = u64> {
        let kept = self.ordinals();
        let first = since.max(kept.start) / BLOCK;
        let last = kept.end.div_ceil(BLOCK);
        // The newest block may reuse the number of the oldest.
        (first..last)
            .map(|block| block % (CAPACITY / BLOCK))
            .take((CAPACITY / BLOCK) as usize)
    }

    /// Encodes the answers of block `number`.
    pub(crate) fn encode_block(&self, number: u64) -> Vec<u8> {
        let kept = self.ordinals();
        let answers = self.kept.iter().zip(kept);
        let of_block = answers.filter(|(_, ordinal)| (ordinal / BLOCK) % (CAPACITY / BLOCK) == number);
        let answers = of_block
            .map(|(answer, ordinal)| AnswerRecord {
                ordinal,
                origin: answer.id.origin,
                sequence: answer.id.sequence,
                index: answer.index,
                outcome: answer.outcome.to_number(),
            })
            .collect();
        BlockRecord { answers }.encode_to_vec()
    }

    /// Decodes the answers in `blocks`, which may come in any order. `next` is the number of answers ever remembered.
    pub(crate) fn decode<'a>(blocks: impl Iterator<Item = &'a [u8]>, next: u64) -> Result<Self, DecodeError> {
        let mut answers = Vec::new();
        for block in blocks {
            let block = BlockRecord::decode(block).map_err(|error| DecodeError::of("answers", error))?;
            answers.extend(block.answers);
        }
        answers.sort_by_key(|answer| answer.ordinal);
        let mut window = Self {
            next: next.saturating_sub(CAPACITY),
            ..Self::default()
        };
        for answer in answers {
            if answer.ordinal != window.next {
                return Err(DecodeError(format!(
                    "answer {} follows {}",
                    answer.ordinal, window.next
                )));
            }
            window.remember(RecordedResponse {
                id: RequestId {
                    origin: answer.origin,
                    sequence: answer.sequence,
                },
                index: answer.index,
                outcome: Outcome::from_number(answer.outcome)?,
            });
        }
        if window.next != next {
            return Err(DecodeError(format!("{} answers of {next}", window.next)));
        }
        Ok(window)
    }
}

impl PartialEq for Window {
    fn eq(&self, other: &Self) -> bool {
        self.next == other.next && self.kept == other.kept
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(n: u64) -> RecordedResponse {
        RecordedResponse {
            id: RequestId { origin: 7, sequence: n },
            index: n + 100,
            outcome: Outcome::Changed,
        }
    }

    fn filled(count: u64) -> Window {
        let mut window = Window::default();
        (0..count).for_each(|n| window.remember(answer(n)));
        window
    }

    #[test]
    fn the_oldest_answer_is_forgotten_when_the_window_is_full() {
        let window = filled(CAPACITY + 1);
        assert_eq!(window.find(answer(0).id), None);
        assert_eq!(window.find(answer(1).id), Some((101, Outcome::Changed)));
        assert_eq!(window.by_id.len() as u64, CAPACITY);
    }

    #[test]
    fn writing_only_the_changed_blocks_saves_the_whole_window() {
        let mut window = Window::default();
        let mut places: HashMap<u64, Vec<u8>> = HashMap::new();
        let mut since = 0;
        for step in [1, 3, 508, 0, 512, 700, 9_000, 6_000, 1, 40_000, 511, 1] {
            (0..step).for_each(|_| window.remember(answer(window.next())));
            for block in window.blocks_since(since) {
                places.insert(block, window.encode_block(block));
            }
            since = window.next();
            let loaded = Window::decode(places.values().map(Vec::as_slice), window.next()).unwrap();
            assert_eq!(loaded, window, "after {step}");
        }
    }

    #[test]
    fn a_window_with_a_missing_answer_is_refused() {
        let window = filled(2_000);
        let blocks = [window.encode_block(0), window.encode_block(2), window.encode_block(3)];
        assert!(Window::decode(blocks.iter().map(Vec::as_slice), 2_000).is_err());
        assert!(Window::decode([].into_iter(), 1).is_err());
    }
}
