//! The floor of a push: a program that only writes the same bytes to many sockets, with one thread for each core.

use anyhow::{Context, Result};
use muster_benches::push::now;
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::process::{Command, Stdio};
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::net::TcpSocket;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

const ROUNDS: usize = 11;
const PAUSE: Duration = Duration::from_millis(400);
const WITHIN: Duration = Duration::from_secs(30);

/// Opens `count` connections to `port`, and writes to all of them for each line of the input.
pub(crate) fn write(port: u16, count: usize, bytes: usize) -> Result<()> {
    let connect = |_| {
        let socket = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
        socket.set_nodelay(true).map(|()| socket)
    };
    let sockets = (0..count).map(connect).collect::<Result<Vec<_>, _>>()?;
    let (message, threads) = (&vec![0; bytes], std::thread::available_parallelism()?.get());
    for _ in std::io::stdin().lines().map_while(Result::ok) {
        std::thread::scope(|scope| {
            for some in sockets.chunks(count.div_ceil(threads)) {
                // The readers notice a failure.
                scope.spawn(move || some.iter().try_for_each(|mut socket| socket.write_all(message)));
            }
        });
    }
    Ok(())
}

/// Returns the median time until `count` readers have `bytes` each, in milliseconds.
pub(crate) async fn all_told_ms(count: usize, bytes: usize) -> Result<f64> {
    let socket = TcpSocket::new_v4()?;
    socket.bind(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)))?;
    let listener = socket.listen(4_096)?;
    let mut writer = Command::new(std::env::current_exe()?)
        .arg("sockets")
        .args([listener.local_addr()?.port().into(), count, bytes].map(|number| number.to_string()))
        .stdin(Stdio::piped())
        .spawn()?;
    let (mut input, mut readers) = (writer.stdin.take().context("the input")?, JoinSet::new());
    for _ in 0..count {
        let (mut socket, _) = timeout(WITHIN, listener.accept()).await??;
        readers.spawn(async move {
            let (mut message, mut arrivals) = (vec![0; bytes], Vec::with_capacity(ROUNDS));
            while socket.read_exact(&mut message).await.is_ok() {
                arrivals.push(now());
            }
            arrivals
        });
    }
    let mut sent = Vec::new();
    sleep(PAUSE).await;
    for _ in 0..ROUNDS {
        sent.push(now());
        writeln!(input)?;
        sleep(PAUSE).await;
    }
    drop(input);
    let mut took = [Duration::ZERO; ROUNDS];
    for arrivals in timeout(WITHIN, readers.join_all()).await? {
        for (round, took) in took.iter_mut().enumerate() {
            *took = (*took).max(*arrivals.get(round).context("a message is missing")? - sent[round]);
        }
    }
    writer.wait()?;
    took.sort_unstable();
    Ok(took[ROUNDS / 2].as_secs_f64() * 1_000.0)
}
