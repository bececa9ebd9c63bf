//! Fuzzing of everything that a node reads from outside.
//!
//! A target is a function of bytes that panics if a rule is broken. libFuzzer runs the targets (`cargo xtask fuzz`, `main.rs`).
//! Ordinary tests run them with the seeds and the stored inputs (`tests/corpus.rs`), and with random changes of these
//! (`tests/mutations.rs`). Typical rules: a value that is written and read again is the same, a refused input changes nothing,
//! synced data still exists. For every target, memory is limited by [`Target::memory_bytes`].
//!
//! `README.md` explains the commands.

pub mod corpus;
pub mod files;
mod input;
pub mod memory;
pub mod mutations;
pub mod seeds;
mod targets;

use std::io;
use std::path::{Path, PathBuf};

/// A parser or a set of rules, and the limits of its input.
pub struct Target {
    pub name: &'static str,
    /// A short description of the input.
    pub about: &'static str,
    run: fn(&[u8]),
    /// Longer inputs are ignored, because they find nothing more.
    pub input_bytes_max: usize,
    /// How much memory a run may allocate at once: this amount, and an additional one for each byte of input.
    pub memory_bytes: usize,
    pub memory_bytes_per_byte: usize,
}

const KIB: usize = 1_024;
const MIB: usize = 1_024 * KIB;

macro_rules! targets {
    ($($name:ident: $module:ident, $input:expr, $memory:expr, $per_byte:expr, $about:literal;)+) => {
        pub const TARGETS: &[Target] = &[$(Target {
            name: stringify!($name),
            about: $about,
            run: targets::$module::$name,
            input_bytes_max: $input,
            memory_bytes: $memory,
            memory_bytes_per_byte: $per_byte,
        },)+];
    };
}

// The memory per byte is twice the worst case. For example, `a&` in a form becomes a pair of 48 bytes, and two bytes in a
// batch of ephemeral instances become a record of 250 bytes.
targets! {
    form: forms, 4 * KIB, MIB, 256, "queries and form bodies: instances, beats, names, metadata and all other parameters";
    http: http, 4 * KIB, 8 * MIB, 2 * KIB, "several HTTP calls on one node";
    grpc_frames: grpc, 4 * KIB, MIB, 256, "HTTP/2 bodies that arrive in pieces";
    grpc_payload: grpc, 4 * KIB, MIB, 256, "payloads, setups, acks, and the JSON of every request";
    grpc_calls: grpc, 4 * KIB, 8 * MIB, 2 * KIB, "a connection's setup, calls and acks, one after the other";
    list: lists, KIB, MIB, 2 * KIB, "the lists that clients receive, for any service and filter";
    udp: udp, 2 * KIB, 2 * MIB, 64, "acks, user agents, and the datagrams that are sent";
    raft_messages: peers, 4 * KIB, MIB, 256, "Raft messages, forwarded commands and log entries";
    copies: peers, 4 * KIB, 16 * MIB, KIB, "messages about ephemeral instances: batches, digests, beats, chunks";
    ping: peers, KIB, MIB, 64, "messages of the failure detector";
    merge: stores, KIB, 32 * MIB, 0, "writes of several members, in any order and repeated";
    push: stores, KIB, 8 * MIB, KIB, "subscribers, and a network that loses, repeats and reorders datagrams";
    commands: state, 4 * KIB, 16 * MIB, KIB, "commands in the Raft log, and the resulting state";
    state_stream: state, 4 * KIB, 16 * MIB, KIB, "snapshots of the replicated state";
    checkpoint: state, 4 * KIB, 8 * MIB, KIB, "the records and the seal of a checkpoint";
    log_tail: disk, KIB, 8 * MIB, KIB, "a log whose last write is torn or overwritten";
    log_records: disk, 2 * KIB, 8 * MIB, KIB, "log segments with valid checksums and random content, and random segments";
    snapshot_file: disk, 2 * KIB, 8 * MIB, 64, "snapshot files, from disk and from a member";
    identity: disk, 64, 64 * KIB, 64, "the file that contains the id of the member";
    warm_copy: disk, 4 * KIB, 64 * MIB, KIB, "the snapshot file of ephemeral instances";
    traces: traces, 2 * KIB, MIB, 256, "the headers of a request that belongs to a trace, and Zipkin's spans";
    tables: tables, 4 * KIB, MIB, 256, "SQL dumps and CSV files, in any encoding";
    config_files: configs, 4 * KIB, 8 * MIB, KIB, "exports and dumps with configurations, syntax checks and differences";
    large_files: configs, 512, 256 * MIB, 0, "patterns that are repeated to large files; memory and time are limited for each byte";
    settings: settings, 4 * KIB, 8 * MIB, KIB, "the settings file and the environment";
}

impl Target {
    pub fn named(name: &str) -> Option<&'static Self> {
        TARGETS.iter().find(|target| target.name == name)
    }

    /// The file of the stored inputs.
    pub fn corpus(&self) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("corpus/{}.hex", self.name))
    }

    /// Returns the seeds and the stored inputs.
    ///
    /// # Errors
    /// Fails if the corpus cannot be read.
    pub fn inputs(&self) -> io::Result<Vec<Vec<u8>>> {
        let mut inputs = seeds::of(self.name);
        // sorted by name, so that a seed of `mutations` gives the same inputs on every machine
        inputs.extend(corpus::read(&self.corpus())?.into_values());
        Ok(inputs)
    }

    /// Runs the target with one input. Ignores an input that is too long.
    ///
    /// # Panics
    /// Panics if a rule is broken.
    pub fn run(&self, input: &[u8]) {
        if input.len() > self.input_bytes_max {
            return;
        }
        let peak = memory::peak_of(|| (self.run)(input));
        let allowed = self.memory_bytes + self.memory_bytes_per_byte * input.len();
        assert!(
            peak <= allowed,
            "{} bytes of input allocated {peak} bytes, but only {allowed} are allowed",
            input.len()
        );
    }
}
