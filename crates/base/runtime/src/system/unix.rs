//! Linux and macOS.

use rustix::fs::{FileType, Mode, XattrFlags, fgetxattr, flistxattr, fremovexattr, fsetxattr, getxattr, listxattr};
use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, geteuid, getrlimit, setrlimit, umask};
use std::ffi::OsStr;
use std::fs::{self, DirBuilder, File, Metadata, OpenOptions, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Errors of sockets that have no [`io::ErrorKind`].
pub const MESSAGE_TOO_LONG: i32 = Errno::MSGSIZE.raw_os_error();
pub const NO_BUFFER_SPACE: i32 = Errno::NOBUFS.raw_os_error();
/// Whether a listener needs `SO_REUSEADDR` to bind its port while old connections are in `TIME_WAIT`.
pub const REUSES_ADDRESS: bool = true;
pub const DEFAULT_EDITOR: &str = "vi";

/// The rights of the group and of others.
const FOREIGN_RIGHTS: u32 = 0o077;
/// `OPEN_MAX` of macOS, which can refuse a higher limit although its hard limit allows it.
const OPEN_FILES_OF_MACOS: u64 = 10_240;

/// # Errors
/// Disk errors. A part may have been written.
pub fn write_all_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    file.write_all_at(bytes, offset)
}

/// # Errors
/// [`io::ErrorKind::UnexpectedEof`] if the file is too short, and disk errors.
pub fn read_exact_at(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<()> {
    file.read_exact_at(buffer, offset)
}

/// Syncs the content of a file that was written through another handle.
///
/// # Errors
/// Disk errors.
pub fn sync_file(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_data()
}

/// Makes the next reads of a synced file come from the disk. Only Linux needs this: other systems keep the pages of a failed sync dirty,
/// or drop them at once.
///
/// # Errors
/// The system refuses the call.
pub fn drop_cached_pages(file: &File) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed)?;
    #[cfg(not(target_os = "linux"))]
    let _ = file;
    Ok(())
}

/// Syncs the names of the files in a folder.
///
/// # Errors
/// Disk errors.
pub fn sync_folder(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

/// Returns options that create a file which only its owner can read.
pub fn private_file() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.mode(0o600);
    options
}

/// # Errors
/// The folder exists, and disk errors.
pub fn create_private_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().mode(0o700).create(path)
}

/// Returns how many more files the file system of `folder` can create, if it counts them.
pub fn free_inodes(folder: &Path) -> Option<u64> {
    let stat = rustix::fs::statvfs(folder).ok()?;
    (stat.f_files > 0).then_some(stat.f_favail)
}

/// Makes all files private that this process creates from now on.
pub fn make_new_files_private() {
    umask(Mode::RWXG | Mode::RWXO);
}

/// Removes the rights of the group and of others from a file or folder of this user. Returns whether it had any.
///
/// # Errors
/// Disk errors.
pub fn make_private(path: &Path, metadata: &Metadata) -> io::Result<bool> {
    let is_open = metadata.mode() & FOREIGN_RIGHTS != 0 && is_own(metadata) && !metadata.is_symlink();
    if is_open {
        fs::set_permissions(path, Permissions::from_mode(metadata.mode() & !FOREIGN_RIGHTS))?;
    }
    Ok(is_open)
}

/// Makes standard output private if it is a file.
///
/// # Errors
/// The file belongs to another user.
pub fn make_output_private() -> io::Result<()> {
    let output = io::stdout();
    if FileType::from_raw_mode(rustix::fs::fstat(&output)?.st_mode).is_file() {
        rustix::fs::fchmod(&output, Mode::RUSR | Mode::WUSR)?;
    }
    Ok(())
}

/// Whether all users of the machine have a right to this file.
pub fn is_public(metadata: &Metadata) -> bool {
    metadata.mode() & 0o007 != 0
}

/// Gives a file to the owner of another one.
///
/// # Errors
/// The owner is another user, and this one is not root.
pub fn give_to_owner_of(other: &Metadata, file: &File) -> io::Result<()> {
    fchown(file, Some(other.uid()), Some(other.gid()))
}

/// Whether the file belongs to the user of this process.
pub fn is_own(metadata: &Metadata) -> bool {
    metadata.uid() == geteuid().as_raw()
}

pub fn have_one_owner(one: &Metadata, other: &Metadata) -> bool {
    one.uid() == other.uid()
}

/// Whether this process may write through a symbolic link. Root may if the link is its own, or if its owner owns one of `targets`.
pub(crate) fn may_follow(link: &Metadata, targets: &[Metadata]) -> bool {
    !geteuid().is_root() || is_own(link) || targets.iter().any(|target| have_one_owner(target, link))
}

/// Gives `to` exactly the extended attributes of `from`. On Linux, they include the ACL and the SELinux label.
pub(crate) fn copy_attributes(from: &Path, to: &File) -> io::Result<()> {
    /// The limit of Linux, for a value and for all names.
    const BYTES_MAX: usize = 1 << 16;
    /// These sign the content, and the kernel maintains them.
    const OF_CONTENT: [&[u8]; 2] = [b"security.ima", b"security.evm"];
    let read = |call: &dyn Fn(&mut [u8]) -> Result<usize, Errno>| {
        let mut bytes = vec![0; BYTES_MAX];
        call(&mut bytes).map(|length| bytes[..length].to_vec())
    };
    let wanted = match read(&|bytes| listxattr(from, bytes)) {
        Err(Errno::NOTSUP) => return Ok(()),
        listed => listed?,
    };
    let inherited = read(&|bytes| flistxattr(to, bytes))?;
    let names = |list: &[u8]| -> Vec<Vec<u8>> {
        let names = list.split(|byte| *byte == 0);
        names
            .filter(|name| !name.is_empty() && !OF_CONTENT.contains(name))
            .map(Vec::from)
            .collect()
    };
    let wanted = names(&wanted);
    for name in names(&inherited).iter().filter(|name| !wanted.contains(name)) {
        fremovexattr(to, &name[..])?;
    }
    for name in &wanted {
        let value = read(&|bytes| getxattr(from, &name[..], bytes))?;
        // To set a label can need a right that inheriting it does not.
        if read(&|bytes| fgetxattr(to, &name[..], bytes)).as_ref() != Ok(&value) {
            fsetxattr(to, &name[..], &value, XattrFlags::empty())?;
        }
    }
    Ok(())
}

/// Raises the limit of open files as far as the system allows, and returns it.
pub fn raise_open_files() -> u64 {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let raise = |current| setrlimit(Resource::Nofile, Rlimit { current, maximum });
    let raised = raise(maximum).or_else(|_| raise(current.map(|current| current.max(OPEN_FILES_OF_MACOS))));
    if let Err(error) = raised {
        tracing::warn!(%error, "cannot raise the limit of open files");
    }
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// Whether this process has reached its limit of open files.
pub fn has_no_free_files() -> bool {
    rustix::io::fcntl_dupfd_cloexec(io::stderr(), 0).is_err_and(|error| error == rustix::io::Errno::MFILE)
}

/// Lowers the priority of the calling thread to this nice value. Only Linux has one for each thread.
///
/// # Errors
/// The system refuses it.
pub(crate) fn lower_thread_priority(nice: i32) -> io::Result<()> {
    use rustix::process::{getpriority_process, setpriority_process};
    if cfg!(target_os = "linux") {
        setpriority_process(None, getpriority_process(None)?.max(nice))?;
    }
    Ok(())
}

/// Runs `main` with a stack of 8 MiB, which the first thread has already.
pub fn with_large_stack<T>(main: fn() -> T) -> T {
    main()
}

/// Replaces this process by the command, with the same process id. Returns only if that fails.
pub fn replace_process(command: &mut Command) -> io::Error {
    command.exec()
}

/// Gives the command a process group of its own, so that Ctrl-C in the terminal does not reach it.
pub fn detach_from_terminal(command: &mut Command) {
    command.process_group(0);
}

/// Kills a process that was started with [`detach_from_terminal`], and those that it has started.
///
/// # Errors
/// The system refuses it.
pub fn kill_detached(child: &mut Child) -> io::Result<()> {
    use rustix::process::{Pid, Signal, kill_process_group};
    Ok(kill_process_group(Pid::from_child(child), Signal::KILL)?)
}

/// Returns the command that runs a line of the shell.
pub fn shell_command(line: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", line]);
    command
}

/// Returns the command that opens a file in an editor. As in git, `editor` can contain arguments.
pub fn editor_command(editor: &OsStr, file: &Path) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", &format!("{} \"$1\"", editor.display()), "sh"]);
    command.arg(file);
    command
}

/// Returns the file from which the keys of the terminal are read.
pub fn terminal() -> &'static str {
    // A command that `su -c` has started has no controlling terminal.
    File::open("/dev/tty").map_or("/dev/stdin", |_| "/dev/tty")
}

/// Sends a datagram to a Unix socket. `@` begins a name that is not in the file system.
///
/// # Errors
/// Nothing listens there.
pub fn send_to_local_socket(socket: &OsStr, message: &str) -> io::Result<()> {
    let address = match socket.as_bytes() {
        #[cfg(target_os = "linux")]
        [b'@', name @ ..] => <SocketAddr as std::os::linux::net::SocketAddrExt>::from_abstract_name(name)?,
        _ => SocketAddr::from_pathname(socket)?,
    };
    let sender = UnixDatagram::unbound()?;
    sender.set_write_timeout(Some(Duration::from_secs(1)))?;
    sender.send_to_addr(message.as_bytes(), &address).map(|_sent| ())
}

/// Returns `CLOCK_MONOTONIC`, which all processes share.
pub fn monotonic_time() -> Duration {
    Duration::try_from(rustix::time::clock_gettime(rustix::time::ClockId::Monotonic)).unwrap_or_default()
}

/// Requests to stop: SIGTERM and SIGINT.
pub struct StopSignals(Signal, Signal);

impl StopSignals {
    /// # Errors
    /// The system refuses a signal handler.
    pub fn listen() -> io::Result<Self> {
        Ok(Self(signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?))
    }

    pub async fn next(&mut self) {
        tokio::select! {
            _ = self.0.recv() => {}
            _ = self.1.recv() => {}
        }
    }
}

/// Requests to read settings and certificates again: SIGHUP.
pub struct ReloadSignals(Signal);

impl ReloadSignals {
    /// # Errors
    /// The system refuses the signal handler.
    pub fn listen() -> io::Result<Self> {
        signal(SignalKind::hangup()).map(Self)
    }

    /// Returns `None` if no more can come.
    pub async fn next(&mut self) -> Option<()> {
        self.0.recv().await
    }
}

/// The local address of a datagram, at a socket that listens at all addresses.
#[cfg(target_os = "linux")]
pub mod datagrams {
    use nix::libc::{in_addr, in_pktinfo, in6_addr, in6_pktinfo};
    use nix::sys::socket::{
        ControlMessage, ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, sendmsg, setsockopt, sockopt,
    };
    use std::io::{self, IoSlice, IoSliceMut};
    use std::net::{IpAddr, SocketAddr, UdpSocket};
    use std::os::fd::AsRawFd;

    /// Makes [`receive`] return the local address.
    ///
    /// # Errors
    /// Those of the socket.
    pub fn report_destinations(socket: &UdpSocket) -> io::Result<()> {
        match socket.local_addr()? {
            SocketAddr::V4(_) => Ok(setsockopt(socket, sockopt::Ipv4PacketInfo, &true)?),
            SocketAddr::V6(_) => Ok(setsockopt(socket, sockopt::Ipv6RecvPacketInfo, &true)?),
        }
    }

    /// Returns the length, the sender, and the local address if it is known.
    ///
    /// # Errors
    /// Those of the socket.
    pub fn receive(socket: &UdpSocket, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr, Option<IpAddr>)> {
        let (mut parts, mut control) = ([IoSliceMut::new(buffer)], nix::cmsg_space!(in6_pktinfo));
        let message =
            recvmsg::<SockaddrStorage>(socket.as_raw_fd(), &mut parts, Some(&mut control), MsgFlags::empty())?;
        let sender = message.address.and_then(|address| {
            let v4 = address.as_sockaddr_in().map(|it| SocketAddr::from(*it));
            v4.or_else(|| address.as_sockaddr_in6().map(|it| SocketAddr::from(*it)))
        });
        let local = message.cmsgs()?.find_map(|control| match control {
            ControlMessageOwned::Ipv4PacketInfo(info) => Some(info.ipi_spec_dst.s_addr.to_ne_bytes().into()),
            ControlMessageOwned::Ipv6PacketInfo(info) => Some(info.ipi6_addr.s6_addr.into()),
            _ => None,
        });
        Ok((message.bytes, sender.ok_or(io::ErrorKind::InvalidData)?, local))
    }

    /// Sends from the local address `source`.
    ///
    /// # Errors
    /// Those of the socket.
    pub fn send(socket: &UdpSocket, datagram: &[u8], source: IpAddr, target: SocketAddr) -> io::Result<usize> {
        let (parts, target) = ([IoSlice::new(datagram)], SockaddrStorage::from(target));
        let send = |control: ControlMessage<'_>| {
            Ok(sendmsg(
                socket.as_raw_fd(),
                &parts,
                &[control],
                MsgFlags::empty(),
                Some(&target),
            )?)
        };
        match source {
            IpAddr::V4(source) => send(ControlMessage::Ipv4PacketInfo(&in_pktinfo {
                ipi_ifindex: 0,
                ipi_spec_dst: in_addr {
                    s_addr: u32::from_ne_bytes(source.octets()),
                },
                ipi_addr: in_addr { s_addr: 0 },
            })),
            IpAddr::V6(source) => send(ControlMessage::Ipv6PacketInfo(&in6_pktinfo {
                ipi6_ifindex: 0,
                ipi6_addr: in6_addr {
                    s6_addr: source.octets(),
                },
            })),
        }
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use std::os::linux::net::SocketAddrExt;

    #[test]
    fn a_message_reaches_a_socket_in_the_file_system_and_an_abstract_one() {
        let folder = tempfile::tempdir().unwrap();
        let (path, name) = (
            folder.path().join("notify"),
            format!("muster-test-{}", std::process::id()),
        );
        let address = SocketAddr::from_abstract_name(&name).unwrap();
        for (receiver, name) in [
            (UnixDatagram::bind(&path).unwrap(), path.into_os_string()),
            (UnixDatagram::bind_addr(&address).unwrap(), format!("@{name}").into()),
        ] {
            send_to_local_socket(&name, "READY=1").unwrap();
            let mut message = [0; 16];
            let read = receiver.recv(&mut message).unwrap();
            assert_eq!(&message[..read], b"READY=1");
        }
    }
}

/// Receives the datagrams of a socket that other threads send on.
///
/// It asks only for readability. tokio's `UdpSocket` also asks for writability, and Linux then wakes the runtime after each datagram sent.
pub struct DatagramReader(tokio::io::unix::AsyncFd<std::net::UdpSocket>);

impl DatagramReader {
    /// `socket` must be non-blocking.
    ///
    /// # Errors
    /// The runtime cannot watch the socket.
    #[allow(
        deprecated,
        reason = "the successor is unsafe, and a socket that the reader owns stays open"
    )]
    pub fn new(socket: std::net::UdpSocket) -> std::io::Result<Self> {
        tokio::io::unix::AsyncFd::with_interest(socket, tokio::io::Interest::READABLE).map(Self)
    }

    /// Calls `receive` whenever the socket is readable, until it does not fail with `WouldBlock`.
    ///
    /// # Errors
    /// Those of `receive`.
    pub async fn read<T>(&self, mut receive: impl FnMut() -> std::io::Result<T>) -> std::io::Result<T> {
        self.0.async_io(tokio::io::Interest::READABLE, |_| receive()).await
    }
}
