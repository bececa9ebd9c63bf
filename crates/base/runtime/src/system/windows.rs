//! Windows. `unix.rs` describes each function.
//!
//! Files get the access rights of their folder, and muster does not change them. In a user's profile, only this user has access.
#![allow(clippy::missing_errors_doc, reason = "see unix.rs")]

use std::ffi::OsStr;
use std::fs::{self, File, Metadata, OpenOptions};
use std::io::{self, Read, Write};
use std::os::windows::fs::{FileExt, OpenOptionsExt};
use std::os::windows::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;
use tokio::signal::windows::{CtrlBreak, CtrlC, CtrlClose, ctrl_break, ctrl_c, ctrl_close};

/// `WSAEMSGSIZE` and `WSAENOBUFS`.
pub const MESSAGE_TOO_LONG: i32 = 10_040;
pub const NO_BUFFER_SPACE: i32 = 10_055;
/// Here the option would let a second process bind a port that is in use.
pub const REUSES_ADDRESS: bool = false;
pub const DEFAULT_EDITOR: &str = "notepad";

/// Needed to open a folder.
const FILE_FLAG_BACKUP_SEMANTICS: u32 = 0x0200_0000;
const CREATE_NEW_PROCESS_GROUP: u32 = 0x200;
const STACK_BYTES: usize = 8 << 20;

/// A file with an offset of its own.
struct At<'a>(&'a File, u64);

impl Read for At<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.seek_read(buffer, self.1).inspect(|read| self.1 += *read as u64)
    }
}

impl Write for At<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0
            .seek_write(bytes, self.1)
            .inspect(|written| self.1 += *written as u64)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

pub fn write_all_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    At(file, offset).write_all(bytes)
}

pub fn read_exact_at(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<()> {
    At(file, offset).read_exact(buffer)
}

/// A sync needs the right to write.
pub fn sync_file(path: &Path) -> io::Result<()> {
    OpenOptions::new().write(true).open(path)?.sync_data()
}

pub fn drop_cached_pages(_: &File) -> io::Result<()> {
    Ok(())
}

pub fn sync_folder(folder: &Path) -> io::Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).custom_flags(FILE_FLAG_BACKUP_SEMANTICS);
    options.open(folder)?.sync_all()
}

pub fn private_file() -> OpenOptions {
    OpenOptions::new()
}

pub fn create_private_folder(path: &Path) -> io::Result<()> {
    fs::create_dir(path)
}

pub fn free_inodes(_: &Path) -> Option<u64> {
    None
}

pub fn make_new_files_private() {}

pub fn make_private(_: &Path, _: &Metadata) -> io::Result<bool> {
    Ok(false)
}

pub fn make_output_private() -> io::Result<()> {
    Ok(())
}

pub fn is_public(_: &Metadata) -> bool {
    false
}

pub fn give_to_owner_of(_: &Metadata, _: &File) -> io::Result<()> {
    Ok(())
}

pub fn is_own(_: &Metadata) -> bool {
    true
}

pub fn have_one_owner(_: &Metadata, _: &Metadata) -> bool {
    true
}

pub(crate) fn may_follow(_: &Metadata, _: &[Metadata]) -> bool {
    true
}

pub(crate) fn copy_attributes(_: &Path, _: &File) -> io::Result<()> {
    Ok(())
}

/// Sockets have no such limit.
pub fn raise_open_files() -> u64 {
    u64::MAX
}

pub fn has_no_free_files() -> bool {
    false
}

pub(crate) fn lower_thread_priority(_: i32) -> io::Result<()> {
    Ok(())
}

/// The first thread has only 1 MiB.
pub fn with_large_stack<T: Send + 'static>(main: fn() -> T) -> T {
    match std::thread::Builder::new().stack_size(STACK_BYTES).spawn(main) {
        Ok(thread) => thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
        Err(_) => main(),
    }
}

pub fn replace_process(_: &mut Command) -> io::Error {
    let text = "Windows cannot replace a process: run the same command again";
    io::Error::new(io::ErrorKind::Unsupported, text)
}

pub fn detach_from_terminal(command: &mut Command) {
    command.creation_flags(CREATE_NEW_PROCESS_GROUP);
}

/// The processes that it has started go on.
pub fn kill_detached(child: &mut Child) -> io::Result<()> {
    child.kill()
}

pub fn shell_command(line: &str) -> Command {
    let mut command = Command::new("cmd");
    command.raw_arg(format!(r#"/S /C "{line}""#));
    command
}

/// The path is in a variable, so that `cmd` does not interpret its characters.
pub fn editor_command(editor: &OsStr, file: &Path) -> Command {
    let mut command = Command::new("cmd");
    command.raw_arg(format!(r#"/S /C "{} "%EDITED_FILE%"""#, editor.display()));
    command.env("EDITED_FILE", file);
    command
}

pub fn terminal() -> &'static str {
    "CONIN$"
}

pub fn send_to_local_socket(_: &OsStr, _: &str) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Only systemd asks for it.
pub fn monotonic_time() -> Duration {
    Duration::ZERO
}

/// Ctrl-C, Ctrl-Break, and the closing of the window.
pub struct StopSignals(CtrlC, CtrlBreak, CtrlClose);

impl StopSignals {
    pub fn listen() -> io::Result<Self> {
        Ok(Self(ctrl_c()?, ctrl_break()?, ctrl_close()?))
    }

    pub async fn next(&mut self) {
        tokio::select! {
            _ = self.0.recv() => {}
            _ = self.1.recv() => {}
            _ = self.2.recv() => {}
        }
    }
}

/// Windows has no such signal.
pub struct ReloadSignals(());

impl ReloadSignals {
    pub fn listen() -> io::Result<Self> {
        Ok(Self(()))
    }

    pub async fn next(&mut self) -> Option<()> {
        None
    }
}

/// Receives the datagrams of a socket that other threads send on.
pub struct DatagramReader(tokio::net::UdpSocket);

impl DatagramReader {
    /// `socket` must be non-blocking.
    ///
    /// # Errors
    /// The runtime cannot watch the socket.
    pub fn new(socket: std::net::UdpSocket) -> std::io::Result<Self> {
        tokio::net::UdpSocket::from_std(socket).map(Self)
    }

    /// Calls `receive` whenever the socket is readable, until it does not fail with `WouldBlock`.
    ///
    /// # Errors
    /// Those of `receive`.
    pub async fn read<T>(&self, receive: impl FnMut() -> std::io::Result<T>) -> std::io::Result<T> {
        self.0.async_io(tokio::io::Interest::READABLE, receive).await
    }
}
