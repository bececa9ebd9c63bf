//! Everything that differs between operating systems. `unix.rs` and `windows.rs` have the same functions.
//!
//! Rust's `sync_data` and `sync_all` reach the disk on each system: they call `fdatasync` or `fsync` on Linux, `F_FULLFSYNC` on macOS, and
//! `FlushFileBuffers` on Windows.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
pub use unix::*;
#[cfg(windows)]
pub use windows::*;
