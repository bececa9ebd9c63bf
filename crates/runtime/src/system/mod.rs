//! Everything that differs between operating systems. `unix.rs` and `windows.rs` have the same functions.
//!
//! Rust's `sync_data` and `sync_all` reach the disk on each system: they call `fdatasync` or `fsync` on Linux, `F_FULLFSYNC` on macOS, and
//! `FlushFileBuffers` on Windows.

#[cfg_attr(unix, path = "unix.rs")]
#[cfg_attr(windows, path = "windows.rs")]
mod calls;

pub use calls::*;
