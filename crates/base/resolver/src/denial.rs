//! Checks a "no such name" of the system's resolver.
//!
//! glibc reports the result of the last source in `nsswitch.conf`. With Red Hat's `files dns myhostname`, an outage of DNS so looks like a
//! deleted name.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::time::Duration;

const ANSWER_WITHIN: Duration = Duration::from_secs(1);
/// An id, the wish for recursion, and one question.
const HEADER: [u8; 12] = [0x6d, 0x75, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
/// The end of the name, the type A and the class IN.
const QUESTION_END: [u8; 5] = [0, 0, 1, 0, 1];
const NO_ERROR: u8 = 0;
const NO_SUCH_NAME: u8 = 3;

/// Returns the name servers of `/etc/resolv.conf`.
pub fn name_servers() -> Vec<IpAddr> {
    let text = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
    let addresses = text.lines().filter_map(|line| line.strip_prefix("nameserver"));
    addresses
        .filter_map(|rest| rest.split_whitespace().next()?.parse().ok())
        .collect()
}

/// Whether there are `servers`, and none of them can say anything about `name`. Blocks.
pub(crate) fn all_fail(servers: &[SocketAddr], name: &str) -> bool {
    let fails = |server: &SocketAddr| !matches!(response_code(*server, name), Ok(NO_ERROR | NO_SUCH_NAME));
    // No name server knows such a name.
    let is_valid = name
        .trim_end_matches('.')
        .split('.')
        .all(|label| (1..64).contains(&label.len()));
    is_valid && !servers.is_empty() && servers.iter().all(fails)
}

fn response_code(server: SocketAddr, name: &str) -> io::Result<u8> {
    let labels = name.split_terminator('.');
    let labels = labels.flat_map(|label| std::iter::once(label.len() as u8).chain(label.bytes()));
    let query: Vec<u8> = HEADER.into_iter().chain(labels).chain(QUESTION_END).collect();
    let socket = match server {
        SocketAddr::V4(_) => UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?,
        SocketAddr::V6(_) => UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0))?,
    };
    socket.connect(server)?;
    socket.set_read_timeout(Some(ANSWER_WITHIN))?;
    socket.send(&query)?;
    let mut answer = [0; 512];
    socket.recv(&mut answer)?;
    Ok(answer[3] & 0x0f)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A name server that gives one answer with this code.
    fn server(code: u8) -> SocketAddr {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        let address = socket.local_addr().unwrap();
        std::thread::spawn(move || {
            let mut message = [0; 512];
            let (length, client) = socket.recv_from(&mut message).unwrap();
            assert_eq!(&message[12..length], b"\x02db\x07example\0\0\x01\0\x01");
            (message[2], message[3]) = (0x81, 0x80 | code);
            socket.send_to(&message[..length], client).unwrap();
        });
        address
    }

    #[test]
    fn a_denial_counts_only_if_a_name_server_works() {
        let (servfail, closed) = (2, "127.0.0.1:9".parse().unwrap());
        assert!(all_fail(&[closed, server(servfail)], "db.example"));
        assert!(!all_fail(&[closed, server(NO_SUCH_NAME)], "db.example."));
        assert!(!all_fail(&[], "db.example"));
    }
}
