//! The queue between the threads that log and standard error.
//!
//! Whoever reads the log can stall: journald, a container runtime, a terminal, a full disk. Only the queue's own thread waits then.
//! A full queue drops its oldest lines, so that the lines before an exit are kept.

use crate::metrics::LOG_DROPPED;
use parking_lot::{Condvar, Mutex};
use std::collections::VecDeque;
use std::io::{self, ErrorKind, Write};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

/// About 20,000 lines.
const BYTES_MAX: usize = 4 << 20;
/// The log counts as blocked when one line has taken this long.
const BLOCKED_AFTER: Duration = Duration::from_secs(2);
/// The errors that pass: the parent process has made the pipe non-blocking, or the disk is full.
const PASSING: [ErrorKind; 3] = [ErrorKind::WouldBlock, ErrorKind::StorageFull, ErrorKind::QuotaExceeded];
/// The pause after such an error.
const RETRY_AFTER: Duration = Duration::from_millis(10);

/// The queue to the standard error of this process.
pub(crate) static STDERR: LazyLock<Arc<LogQueue>> = LazyLock::new(|| LogQueue::start(io::stderr(), BYTES_MAX));

/// Whether lines reach the reader of the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct LogState {
    /// For how long no line has got through, if that is longer than a moment. The reader stalls, has gone, or its disk is full.
    pub(crate) blocked_for: Option<Duration>,
    /// Since the start of the process.
    pub(crate) dropped_lines: u64,
}

pub(crate) struct LogQueue {
    bytes_max: usize,
    lines: Mutex<Lines>,
    added: Condvar,
    emptied: Condvar,
}

#[derive(Default)]
struct Lines {
    waiting: VecDeque<Vec<u8>>,
    bytes: usize,
    is_writing: bool,
    /// The start of the first write since the last one that has succeeded.
    trying_since: Option<Instant>,
    dropped: u64,
    /// The part of `dropped` that the log has told of.
    reported: u64,
}

impl Lines {
    fn pop(&mut self) -> Option<Vec<u8>> {
        let line = self.waiting.pop_front()?;
        self.bytes -= line.len();
        Some(line)
    }

    fn count_dropped(&mut self) {
        self.dropped += 1;
        LOG_DROPPED.inc();
    }
}

impl LogQueue {
    fn start(output: impl Write + Send + 'static, bytes_max: usize) -> Arc<Self> {
        let queue = Arc::new(Self {
            bytes_max,
            lines: Mutex::default(),
            added: Condvar::new(),
            emptied: Condvar::new(),
        });
        let (shared, thread) = (Arc::clone(&queue), std::thread::Builder::new());
        let writing = thread.name("muster-log".to_owned()).spawn(move || shared.run(output));
        writing.expect("a process that starts can have a thread");
        queue
    }

    /// Adds one whole line, and never waits for the reader.
    pub(crate) fn push(&self, line: Vec<u8>) {
        let mut lines = self.lines.lock();
        while lines.bytes + line.len() > self.bytes_max && lines.pop().is_some() {
            lines.count_dropped();
        }
        lines.bytes += line.len();
        lines.waiting.push_back(line);
        self.added.notify_one();
    }

    /// Waits until all lines are written, but no longer than `within`.
    pub(crate) fn flush(&self, within: Duration) {
        let has_work = |lines: &mut Lines| lines.is_writing || !lines.waiting.is_empty();
        self.emptied.wait_while_for(&mut self.lines.lock(), has_work, within);
    }

    pub(crate) fn state(&self) -> LogState {
        let lines = self.lines.lock();
        let trying_for = lines.trying_since.map(|since| since.elapsed());
        LogState {
            blocked_for: trying_for.filter(|time| *time >= BLOCKED_AFTER),
            dropped_lines: lines.dropped,
        }
    }

    fn run(&self, mut output: impl Write) {
        loop {
            let line = self.next_line();
            let written = write_line(&mut output, &line);
            let unreported = self.end_write(written.is_ok());
            if unreported > 0 {
                tracing::warn!(lines = unreported, "the log was blocked, and lines are missing in it");
            }
        }
    }

    fn next_line(&self) -> Vec<u8> {
        let mut lines = self.lines.lock();
        loop {
            if let Some(line) = lines.pop() {
                lines.is_writing = true;
                #[allow(clippy::disallowed_methods, reason = "this thread belongs to no runtime")]
                lines.trying_since.get_or_insert_with(Instant::now);
                return line;
            }
            lines.is_writing = false;
            self.emptied.notify_all();
            self.added.wait(&mut lines);
        }
    }

    /// Returns the number of dropped lines to report. A report waits for an empty queue, where it cannot be dropped itself.
    fn end_write(&self, has_succeeded: bool) -> u64 {
        let mut lines = self.lines.lock();
        if !has_succeeded {
            lines.count_dropped();
            return 0;
        }
        lines.trying_since = None;
        if !lines.waiting.is_empty() {
            return 0;
        }
        let unreported = lines.dropped - lines.reported;
        lines.reported = lines.dropped;
        unreported
    }
}

/// The formatter of `tracing` passes each event in one call.
impl Write for &LogQueue {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.push(line.to_vec());
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn write_line(output: &mut impl Write, mut rest: &[u8]) -> io::Result<()> {
    while !rest.is_empty() {
        match output.write(rest) {
            Ok(0) => return Err(ErrorKind::WriteZero.into()),
            Ok(count) => rest = &rest[count..],
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) if PASSING.contains(&error.kind()) => std::thread::sleep(RETRY_AFTER),
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc::{Receiver, Sender, channel};

    const PATIENCE: Duration = Duration::from_secs(120);

    /// Shows each line to the test, and then waits for the outcome that the test gives it.
    struct Reader(Sender<Vec<u8>>, Receiver<Option<ErrorKind>>);

    impl Write for Reader {
        fn write(&mut self, line: &[u8]) -> io::Result<usize> {
            let _ = self.0.send(line.to_vec());
            match self.1.recv() {
                Ok(Some(kind)) => Err(kind.into()),
                Ok(None) | Err(_) => Ok(line.len()),
            }
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    /// Returns a queue for three bytes, whose reader is stalled at the line `0`.
    fn stalled() -> (Arc<LogQueue>, Receiver<Vec<u8>>, Sender<Option<ErrorKind>>) {
        let ((show, shown), (outcomes, given)) = (channel(), channel());
        let queue = LogQueue::start(Reader(show, given), 3);
        queue.push(vec![0]);
        assert_eq!(shown.recv().unwrap(), [0]);
        (queue, shown, outcomes)
    }

    #[test]
    fn a_stalled_reader_holds_up_nobody_and_gets_the_newest_lines_later() {
        let (queue, shown, outcomes) = stalled();
        for line in 1..=10 {
            queue.push(vec![line]);
        }
        queue.flush(BLOCKED_AFTER);
        assert!(queue.state().blocked_for.is_some());
        drop(outcomes);
        queue.flush(PATIENCE);
        assert_eq!(shown.try_iter().flatten().collect::<Vec<_>>(), [8, 9, 10]);
        let (blocked_for, dropped_lines) = (None, 7);
        let expected = LogState {
            blocked_for,
            dropped_lines,
        };
        assert_eq!(queue.state(), expected);
    }

    #[test]
    fn a_line_is_repeated_for_a_full_pipe_or_disk_and_dropped_if_the_reader_has_gone() {
        let (queue, shown, outcomes) = stalled();
        queue.push(vec![1]);
        for kind in [ErrorKind::WouldBlock, ErrorKind::StorageFull, ErrorKind::BrokenPipe] {
            outcomes.send(Some(kind)).unwrap();
        }
        drop(outcomes);
        queue.flush(PATIENCE);
        assert_eq!(shown.try_iter().flatten().collect::<Vec<_>>(), [0, 0, 1]);
        assert_eq!(queue.state().dropped_lines, 1);
    }
}
