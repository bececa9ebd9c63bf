//! A port that a firewall closes for some callers.

use crate::netns::{Hosts, ip};

/// What happens to a packet for a closed port.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Closed {
    /// The caller gets no answer.
    Dropped,
    /// The caller gets a reset.
    Refused,
}

/// The port is open again when this value is dropped.
#[derive(Debug)]
pub struct ClosedPort {
    namespace: String,
    table: String,
}

impl ClosedPort {
    /// Closes a TCP port of the host `to` for the host `from`, also for the connections that exist. Calls in the other direction work.
    ///
    /// # Errors
    /// Fails without `nft`.
    pub fn new(hosts: &Hosts, from: u8, to: u8, port: u16, how: Closed) -> anyhow::Result<Self> {
        let closed = Self {
            namespace: hosts.namespace(to),
            table: format!("ip closed_{port}_for_{from}"),
        };
        let verdict = match how {
            Closed::Dropped => "drop",
            Closed::Refused => "reject with tcp reset",
        };
        let rule = format!("ip saddr {} tcp dport {port} {verdict}", hosts.ip(from));
        let chain = format!("chain input {{ type filter hook input priority 0; {rule}; }}");
        closed.nft(&format!("add table {} {{ {chain}; }}", closed.table))?;
        Ok(closed)
    }

    fn nft(&self, command: &str) -> anyhow::Result<()> {
        ip(&["netns", "exec", &self.namespace, "nft", command])
    }
}

impl Drop for ClosedPort {
    fn drop(&mut self) {
        // Fails if the table was never created, which does not matter.
        let _ = self.nft(&format!("delete table {}", self.table));
    }
}
