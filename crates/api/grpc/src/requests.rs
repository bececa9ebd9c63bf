//! Requests of the server that a client has to acknowledge.

use crate::connection::{AskError, Connection};
use bytes::Bytes;
use std::sync::Weak;
use std::time::Duration;

/// Time to wait for an ack, as for pushes.
const ACK_TIMEOUT: Duration = Duration::from_secs(5);
/// Attempts for one message.
const ATTEMPTS_MAX: u32 = 3;
/// Pause between two attempts, as for pushes.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The connection has ended.
pub(crate) struct ConnectionClosed;

/// Sends a request to the clients that use `module` until it is acknowledged. Returns whether it was.
///
/// `connection` is weak, so that waiting does not keep it alive.
pub(crate) async fn request(
    connection: &Weak<Connection>,
    module: &str,
    name: &'static str,
    members: Bytes,
) -> Result<bool, ConnectionClosed> {
    for attempt in 1..=ATTEMPTS_MAX {
        let connection = connection.upgrade().ok_or(ConnectionClosed)?;
        match connection.ask(module, name, members.clone(), ACK_TIMEOUT).await {
            Ok(()) => return Ok(true),
            Err(AskError::Gone) => return Err(ConnectionClosed),
            Err(error) => {
                drop(connection);
                tracing::debug!(name, attempt, %error, "request not acknowledged");
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
    }
    Ok(false)
}
