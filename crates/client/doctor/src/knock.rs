//! Finds the step at which a request to an address fails. It sends no login, because a stranger can be at the address.

use crate::facts::{Failure, FailureKind};
use futures_util::future::try_join;
use muster_admin_model::answers::Readiness;
use muster_admin_model::details::Obstacle;
use muster_resolver::{LookupError, Resolver, split_port};
use std::convert::Infallible;
use std::io;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout_at};

/// A healthy node answers sooner, and gets no second request.
const KNOCK_AFTER: Duration = Duration::from_millis(800);
const ANSWER_BYTES_MAX: u64 = 16 * 1_024;

/// Waits for `asking` until `end`. If that gets no answer, or its login is refused, the failure says what is at `address`.
///
/// # Errors
/// There is no report.
pub async fn ask_or_knock<T>(
    address: &str,
    end: Instant,
    asking: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    let wait = end.saturating_duration_since(Instant::now());
    // `Err` ends both branches: with an answer, a knock would show nothing new.
    let asking = async {
        match timeout_at(end, asking).await {
            Ok(Err(failure)) if failure.is_silence() || failure.kind == FailureKind::Denied => Ok(failure),
            Ok(answer) => Err(answer),
            Err(_) => Ok(Failure::unanswered(format!(
                "no answer within {:.0} s",
                wait.as_secs_f64()
            ))),
        }
    };
    let knocking = async {
        sleep(KNOCK_AFTER).await;
        Ok(knock(address, end).await)
    };
    let (failure, knocked) = match try_join(asking, knocking).await {
        Ok(both) => both,
        Err(answer) => return answer,
    };
    Err(match knocked {
        Ok(Some(readiness)) if !readiness.ready => Failure::of_answer(readiness.reasons.join("; ")),
        _ if !failure.is_silence() => failure,
        Ok(Some(_)) => Failure::new(FailureKind::Unreported, failure.reason),
        Ok(None) => Failure::new(FailureKind::Unexpected, failure.reason),
        Err(obstacle) => obstacle,
    })
}

/// Asks for the readiness without TLS. `None` for any other sign of life, such as an alert of TLS.
pub(crate) async fn knock(address: &str, end: Instant) -> Result<Option<Readiness>, Failure> {
    let mut stream = connect(address, end).await?;
    let request = format!("GET /health/ready HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    let mut answer = Vec::new();
    let exchange = async {
        stream.write_all(request.as_bytes()).await?;
        stream.take(ANSWER_BYTES_MAX).read_to_end(&mut answer).await
    };
    if timeout_at(end, exchange).await.is_err() && answer.is_empty() {
        return Err(silent(Obstacle::NoAnswer, "no answer on an open connection"));
    }
    let answer = String::from_utf8_lossy(&answer);
    let body = answer.split_once("\r\n\r\n").map(|(_, body)| body);
    Ok(body.and_then(|body| serde_json::from_str(body).ok()))
}

pub(crate) async fn connect(address: &str, end: Instant) -> Result<TcpStream, Failure> {
    let (host, port) = split_port(address).ok_or_else(|| silent(Obstacle::Other, "the address has no port"))?;
    let resolver = Resolver::shared();
    let addresses = match timeout_at(end, resolver.addresses(host)).await {
        Ok(Ok(addresses)) => addresses,
        Ok(Err(LookupError::Unresolved { cause, .. })) => return Err(silent(Obstacle::Lookup, cause)),
        Ok(Err(denied)) => return Err(silent(Obstacle::Egress, denied)),
        Err(_) => return Err(silent(Obstacle::Lookup, muster_resolver::Cause::Slow)),
    };
    let wait = end.saturating_duration_since(Instant::now());
    let accept = async |stream| Ok::<_, Infallible>(stream);
    let connecting = resolver.connect_at(host, &addresses, port, wait, accept);
    let error = match timeout_at(end, connecting).await {
        Ok(Ok(stream)) => return Ok(stream),
        Ok(Err(muster_resolver::ConnectError::Connect(error))) => error,
        Ok(Err(other)) => return Err(silent(Obstacle::Other, other)),
        Err(_) => io::ErrorKind::TimedOut.into(),
    };
    let obstacle = match error.kind() {
        io::ErrorKind::ConnectionRefused => Obstacle::Refused,
        io::ErrorKind::TimedOut => Obstacle::ConnectTimeout,
        io::ErrorKind::HostUnreachable | io::ErrorKind::NetworkUnreachable => Obstacle::NoRoute,
        _ => Obstacle::Other,
    };
    Err(silent(obstacle, format!("cannot connect to {}: {error}", addresses[0])))
}

fn silent(obstacle: Obstacle, reason: impl std::fmt::Display) -> Failure {
    Failure::new(FailureKind::Silent(obstacle), reason.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    async fn kind_at(address: String) -> FailureKind {
        let end = Instant::now() + 4 * KNOCK_AFTER;
        let asking = async { Err::<(), _>(Failure::unanswered(String::new())) };
        ask_or_knock(&address, end, asking).await.unwrap_err().kind
    }

    #[tokio::test]
    async fn a_closed_port_is_told_from_a_process_that_hangs() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        assert_eq!(kind_at(address.clone()).await, FailureKind::Silent(Obstacle::NoAnswer));
        drop(listener);
        assert_eq!(kind_at(address).await, FailureKind::Silent(Obstacle::Refused));
    }
}
