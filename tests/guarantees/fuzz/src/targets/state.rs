//! The replicated state: commands, snapshots and checkpoints.

use crate::input::{first, pieces};
use bytes::Bytes;
use muster_persistent::fuzzing::{Machine, read_and_write, read_and_write_answer, read_and_write_checkpoint};

/// The input: commands as pieces.
pub(crate) fn commands(input: &[u8]) {
    let commands: Vec<_> = pieces(input).into_iter().map(Bytes::copy_from_slice).collect();
    let read: Vec<_> = commands.iter().map(|command| read_and_write(command)).collect();
    for once in read.iter().flatten() {
        assert_eq!(read_and_write(once).as_ref(), Ok(once));
    }
    if let Ok(once) = read_and_write_answer(input) {
        assert_eq!(read_and_write_answer(&once), Ok(once));
    }
    let (mut together, mut singly) = (Machine::default(), Machine::default());
    let known = together.apply(&commands);
    assert_eq!(known, read.iter().map(Result::is_ok).collect::<Vec<_>>());
    let mut before = None;
    for (command, known) in commands.into_iter().zip(known) {
        let earlier = before.take().unwrap_or_else(|| singly.snapshot());
        assert_eq!(singly.apply(&[command]), [known]);
        if !known {
            assert_eq!(singly.snapshot(), earlier, "an unknown command changes nothing");
            before = Some(earlier);
        }
    }
    let snapshot = together.snapshot();
    assert_eq!(singly.snapshot(), snapshot, "the state does not depend on the batches");
    assert!(together.clock_goes_on());
    restores(&snapshot);
    if let Some((records, seal)) = together.checkpoint() {
        let mut sorted = records.clone();
        sorted.sort();
        assert_eq!(read_and_write_checkpoint(records, &seal), Ok((sorted, seal)));
    }
}

/// Checks that a valid snapshot restores the same state.
fn restores(snapshot: &[u8]) {
    let mut machine = Machine::default();
    let mut source = snapshot;
    machine.restore(&mut source).expect("the snapshot is valid");
    assert_eq!(machine.snapshot(), snapshot);
    assert!(machine.clock_goes_on());
}

const MAGIC: &[u8] = b"MUSTERPS\x01\0";
const END: u8 = 255;

/// The input: a stream. If the first byte is zero, the rest contains frames as pieces, which are put into a valid stream.
pub(crate) fn state_stream(input: &[u8]) {
    let (raw, rest) = first(input);
    let stream = if raw == 0 {
        stream(&pieces(rest))
    } else {
        input.to_vec()
    };
    let mut machine = Machine::default();
    let before = machine.snapshot();
    match machine.restore(&mut stream.as_slice()) {
        Ok(()) => {
            assert!(machine.clock_goes_on());
            restores(&machine.snapshot());
        }
        Err(_) => assert_eq!(machine.snapshot(), before, "a refused snapshot changes nothing"),
    }
}

fn stream(frames: &[&[u8]]) -> Vec<u8> {
    let mut stream = MAGIC.to_vec();
    for frame in frames {
        let (kind, payload) = first(frame);
        put_frame(&mut stream, kind, payload);
    }
    if let Ok(count @ 1..=127) = u8::try_from(frames.len()) {
        put_frame(&mut stream, END, &[8, count]);
    }
    stream
}

fn put_frame(stream: &mut Vec<u8>, kind: u8, payload: &[u8]) {
    let length = (payload.len() as u32).to_le_bytes();
    let mut checked = vec![kind];
    checked.extend_from_slice(&length);
    let mut crc = crc32fast::Hasher::new();
    crc.update(&checked);
    crc.update(payload);
    stream.extend_from_slice(&checked);
    stream.extend_from_slice(&crc.finalize().to_le_bytes());
    stream.extend_from_slice(payload);
}

/// The input: the seal, then keys and values in turn, as pieces.
pub(crate) fn checkpoint(input: &[u8]) {
    let pieces = pieces(input);
    let Some((seal, records)) = pieces.split_first() else {
        return;
    };
    let records = records
        .as_chunks()
        .0
        .iter()
        .map(|[key, value]| (key.to_vec(), value.to_vec()));
    if let Ok((records, seal)) = read_and_write_checkpoint(records.collect(), seal) {
        let again = read_and_write_checkpoint(records.clone(), &seal);
        assert_eq!(again, Ok((records, seal)));
    }
}
