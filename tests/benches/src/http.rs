//! A kept-alive HTTP/1.1 connection that uses very little CPU, so that the server is measured. It sends prepared
//! requests and reads only the status and the length of a response.

use anyhow::{Context, Result, bail, ensure};
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// The size of the buffer for a usual answer. It grows for longer ones.
const READ_BYTES: usize = 16 * 1_024;
/// The longest head of an answer. Nodes write some 200 bytes.
const HEAD_BYTES_MAX: usize = 16 * 1_024;

/// The status and the extent of an answer. Every client that generates load reads answers with it.
#[derive(PartialEq, Eq, Debug)]
pub struct Frame {
    pub status: u16,
    pub head_bytes: usize,
    /// As it is sent, so with the sizes of its chunks.
    pub body_bytes: usize,
    is_chunked: bool,
}

impl Frame {
    /// Finds the answer at the start of `received`. Returns `None` if it is not complete.
    ///
    /// # Errors
    /// Fails if this is no answer, or if it does not say where it ends.
    pub fn parse(received: &[u8]) -> Result<Option<Self>> {
        let Some(end) = received.windows(4).position(|window| window == b"\r\n\r\n") else {
            ensure!(received.len() < HEAD_BYTES_MAX, "a head without an end");
            return Ok(None);
        };
        let (head, rest) = received.split_at(end + 4);
        let head = std::str::from_utf8(head)?;
        let status = head.get(9..12).context("no status line")?.parse()?;
        let header = |wanted: &str| {
            let mut headers = head.lines().filter_map(|line| line.split_once(':'));
            headers.find_map(|(name, value)| name.eq_ignore_ascii_case(wanted).then(|| value.trim()))
        };
        let (body_bytes, is_chunked) = match header("content-length") {
            Some(length) => (Some(length.parse().context("content-length")?), false),
            None if header("transfer-encoding") == Some("chunked") => (read_chunks(rest, |_| {})?, true),
            None if status == 204 => (Some(0), false),
            None => bail!("an answer that does not say where it ends:\n{head}"),
        };
        Ok(body_bytes.filter(|&bytes| bytes <= rest.len()).map(|body_bytes| Self {
            status,
            head_bytes: head.len(),
            body_bytes,
            is_chunked,
        }))
    }

    /// Returns the body from the bytes that were parsed, with its chunks joined.
    ///
    /// # Errors
    /// Fails if a chunk is malformed.
    pub fn body(&self, received: &[u8]) -> Result<Vec<u8>> {
        let sent = &received[self.head_bytes..][..self.body_bytes];
        if !self.is_chunked {
            return Ok(sent.to_vec());
        }
        let mut body = Vec::new();
        read_chunks(sent, |chunk| body.extend_from_slice(chunk))?;
        Ok(body)
    }
}

/// Passes each chunk to `each`. Returns the length of the body, or `None` if the last chunk is missing. Servers here send no trailers.
fn read_chunks(body: &[u8], mut each: impl FnMut(&[u8])) -> Result<Option<usize>> {
    let mut rest = body;
    while let Some(line) = rest.windows(2).position(|window| window == b"\r\n") {
        let size = usize::from_str_radix(std::str::from_utf8(&rest[..line])?, 16).context("the size of a chunk")?;
        let whole = size.checked_add(line + 4).context("the size of a chunk")?;
        let Some((chunk, later)) = rest.split_at_checked(whole) else {
            break;
        };
        if size == 0 {
            return Ok(Some(body.len() - later.len()));
        }
        each(&chunk[line + 2..][..size]);
        rest = later;
    }
    Ok(None)
}

pub struct Connection {
    stream: TcpStream,
    read: Vec<u8>,
}

impl Connection {
    /// # Errors
    /// Fails if the server is not on loopback, or does not accept the connection.
    pub async fn open(server: SocketAddr) -> Result<Self> {
        ensure!(
            server.ip().is_loopback(),
            "{server} is not on loopback: load goes to this machine only"
        );
        let stream = TcpStream::connect(server)
            .await
            .with_context(|| format!("connecting to {server}"))?;
        stream.set_nodelay(true)?;
        Ok(Self {
            stream,
            read: Vec::with_capacity(READ_BYTES),
        })
    }

    /// Sends a request, reads its answer, and returns the status.
    ///
    /// # Errors
    /// Fails if the connection ends, or if the server sends something else.
    pub async fn exchange(&mut self, request: &[u8]) -> Result<u16> {
        self.stream.write_all(request).await?;
        self.read.clear();
        loop {
            let read = self.stream.read_buf(&mut self.read).await?;
            ensure!(read > 0, "the server closed the connection");
            if let Some(frame) = Frame::parse(&self.read)? {
                return Ok(frame.status);
            }
        }
    }

    /// The bytes of the last answer, with its head.
    pub fn received(&self) -> usize {
        self.read.len()
    }

    /// With its head.
    pub fn last_answer(&self) -> &[u8] {
        &self.read
    }

    /// Whether the last answer contains this text.
    pub fn has_received(&self, text: &str) -> bool {
        memchr::memmem::find(&self.read, text.as_bytes()).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_complete_with_its_last_byte_and_ends_before_the_next_one() -> Result<()> {
        for (answer, body) in [
            ("503 Unavailable\r\nContent-Length: 2\r\n\r\nok", "ok"),
            (
                "503 Unavailable\r\ntransfer-encoding: chunked\r\n\r\n4\r\na\r\n0\r\n1\r\n}\r\n0\r\n\r\n",
                "a\r\n0}",
            ),
        ] {
            let answer = format!("HTTP/1.1 {answer}").into_bytes();
            for end in 0..answer.len() {
                assert_eq!(Frame::parse(&answer[..end])?, None, "{end} bytes");
            }
            let two = answer.repeat(2);
            let frame = Frame::parse(&two)?.context("complete")?;
            assert_eq!((frame.status, frame.head_bytes + frame.body_bytes), (503, answer.len()));
            assert_eq!(frame.body(&two)?, body.as_bytes());
        }
        Ok(())
    }

    #[test]
    fn an_answer_without_a_valid_length_is_refused() {
        assert!(Frame::parse(b"HTTP/1.1 200 OK\r\n\r\n").is_err());
        assert!(read_chunks(b"x\r\n", |_| {}).is_err());
        assert!(read_chunks(b"ffffffffffffffff\r\n", |_| {}).is_err());
    }
}
