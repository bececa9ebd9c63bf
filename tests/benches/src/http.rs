//! A kept-alive HTTP/1.1 connection that uses very little CPU, so that the server is measured. It sends prepared
//! requests and reads only the status and the length of a response.

use anyhow::{Context, Result, bail, ensure};
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// The size of the buffer for a usual answer. It grows for longer ones.
const READ_BYTES: usize = 16 * 1_024;

/// How an answer shows its end.
enum Body {
    Bytes(usize),
    Chunks,
}

impl Body {
    /// Returns how this line of the head says it, if it does.
    fn of(line: &str) -> Option<Self> {
        let (name, value) = line.split_once(':')?;
        if name.eq_ignore_ascii_case("content-length") {
            return value.trim().parse().ok().map(Self::Bytes);
        }
        let chunks = name.eq_ignore_ascii_case("transfer-encoding") && value.trim().eq_ignore_ascii_case("chunked");
        chunks.then_some(Self::Chunks)
    }
}

/// Returns whether all chunks have arrived. Servers here send no trailers.
fn has_last_chunk(mut body: &[u8]) -> Result<bool> {
    while let Some(line) = body.windows(2).position(|window| window == b"\r\n") {
        let size = usize::from_str_radix(std::str::from_utf8(&body[..line])?, 16).context("the size of a chunk")?;
        let whole = size.checked_add(line + 4).context("the size of a chunk")?;
        let Some(rest) = body.get(whole..) else {
            return Ok(false);
        };
        if size == 0 {
            return Ok(true);
        }
        body = rest;
    }
    Ok(false)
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
        let head = loop {
            if let Some(end) = self.read.windows(4).position(|window| window == b"\r\n\r\n") {
                break end + 4;
            }
            self.more().await?;
        };
        let text = std::str::from_utf8(&self.read[..head])?;
        let status = text.get(9..12).context("no status line")?.parse()?;
        match text.lines().find_map(Body::of) {
            Some(Body::Bytes(length)) => {
                while self.read.len() < head + length {
                    self.more().await?;
                }
            }
            Some(Body::Chunks) => {
                while !has_last_chunk(&self.read[head..])? {
                    self.more().await?;
                }
            }
            None if status == 204 => {}
            None => bail!("an answer that does not say where it ends:\n{text}"),
        }
        Ok(status)
    }

    /// The bytes of the last answer, with its head.
    pub fn received(&self) -> usize {
        self.read.len()
    }

    /// Whether the last answer contains this text.
    pub fn has_received(&self, text: &str) -> bool {
        memchr::memmem::find(&self.read, text.as_bytes()).is_some()
    }

    async fn more(&mut self) -> Result<()> {
        let read = self.stream.read_buf(&mut self.read).await?;
        ensure!(read > 0, "the server closed the connection");
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunks_end_with_an_empty_one() -> Result<()> {
        let whole = b"9\r\n{\"a\":\r\n0}\r\n1\r\n}\r\n0\r\n\r\n";
        for end in 0..whole.len() {
            assert!(!has_last_chunk(&whole[..end])?, "{end} bytes");
        }
        assert!(has_last_chunk(whole)?);
        assert!(has_last_chunk(b"x\r\n").is_err());
        assert!(has_last_chunk(b"ffffffffffffffff\r\n").is_err());
        Ok(())
    }
}
