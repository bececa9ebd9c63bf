//! A library for `LD_PRELOAD` that tracks which data under one folder has been synced.
//!
//! The process works with its real files. A second copy contains only synced data: `fsync` and `fdatasync` of a file copy what
//! was written since its last sync, and `fsync` of a folder copies its names. After a power failure, only this copy is sure to
//! exist. `muster-power` replaces the real files with it after the process was killed, and adds a random part of the other data.
//!
//! ```text
//! write, truncate, ... --> the real file; the range is marked as not synced
//! sync of a file       --> copies these ranges to files/<inode>
//! sync of a folder     --> copies its names to folders/<inode>
//! ```
//!
//! - [`calls`]: the replaced functions of libc
//! - [`tracked`]: what was written and not synced
//! - [`control`]: the faults to inject, set from outside
//! - [`system`]: direct system calls, because the functions of libc would call this library again
//!
//! No real sync is made: the kernel keeps running, so its page cache is as safe as the disk.
//!
//! The process is aborted with a message if it uses shared writable mappings or files opened for synchronous writing.
#![allow(unsafe_code, reason = "replaces functions of libc, which use raw pointers")]

mod calls;
mod control;
#[path = "../../src/layout.rs"]
mod layout;
mod ranges;
mod system;
mod tracked;
