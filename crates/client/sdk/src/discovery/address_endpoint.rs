//! Reads the addresses of the servers from an address endpoint, as Nacos's clients do.

use super::shared::Shared;
use crate::servers::Address;
use std::future::pending;
use std::time::Duration;
use tokio::time::sleep;

/// The interval of Nacos's clients.
const READ_EVERY: Duration = Duration::from_secs(30);
/// The pause after a failure while no address is known.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(5);
/// Clusters have three or five servers.
const ADDRESSES_MAX: usize = 100;

/// Returns the URL of an endpoint. As for Nacos's clients, its host is enough.
pub(super) fn url(endpoint: &str) -> String {
    let (scheme, rest) = endpoint.split_once("://").unwrap_or(("http", endpoint));
    let (host, path) = rest.split_once('/').unwrap_or((rest, "nacos/serverlist"));
    let has_port = host
        .rsplit_once(':')
        .is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    let port = if has_port || endpoint.contains("://") {
        ""
    } else {
        ":8080"
    };
    format!("{scheme}://{host}{port}/{path}")
}

/// Reads one address in each line. The port can be left out. Whether the servers use TLS depends on the client.
fn parse(text: &str, tls: bool) -> Vec<Address> {
    let address = |line: &str| {
        let mut address = Address::parse(line).or_else(|| Address::parse(&format!("{line}:8848")))?;
        address.tls = tls;
        Some(address)
    };
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    lines.filter_map(address).take(ADDRESSES_MAX).collect()
}

/// Keeps the addresses of the servers up to date. The last ones stay while the endpoint does not answer.
pub(super) async fn follow(shared: &Shared) {
    let Some(url) = &shared.endpoint else {
        return pending().await;
    };
    loop {
        match read(shared, url).await {
            Ok(addresses) => {
                let is_new = shared.addresses.send_if_modified(|known| {
                    let is_new = *known != addresses;
                    *known = addresses;
                    is_new
                });
                if is_new {
                    shared.wake.notify_one();
                }
            }
            // Without the URL: it can contain a password.
            Err(reason) => tracing::warn!(reason, "cannot read the addresses of the registry"),
        }
        let has_none = shared.addresses.borrow().is_empty();
        if has_none {
            shared.do_without_servers().await;
        }
        sleep(if has_none { FIRST_PAUSE } else { READ_EVERY }).await;
    }
}

async fn read(shared: &Shared, url: &str) -> Result<Vec<Address>, String> {
    let (server, path) = Address::of_url(url).ok_or("it is not a URL")?;
    let client = shared.http(&server, TIMEOUT).map_err(|error| error.to_string())?;
    let answer = client.get(&path, &[]).await.map_err(|error| error.to_string())?;
    let addresses = parse(&String::from_utf8_lossy(&answer.body), shared.tls.is_some());
    match addresses.is_empty() {
        true => Err("the answer contains no address".to_owned()),
        false => Ok(addresses),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endpoint_is_a_host_or_a_url() {
        for (endpoint, expected) in [
            ("addresses.example", "http://addresses.example:8080/nacos/serverlist"),
            ("addresses.example:80", "http://addresses.example:80/nacos/serverlist"),
            ("https://addresses.example/muster", "https://addresses.example/muster"),
        ] {
            assert_eq!(url(endpoint), expected);
        }
    }

    #[test]
    fn each_line_of_an_address_list_is_a_server() {
        let texts: Vec<_> = parse("10.0.0.1:8858\r\n\n 10.0.0.2 \nnot an address\n", false)
            .into_iter()
            .map(|address| address.text)
            .collect();
        assert_eq!(texts, ["10.0.0.1:8858", "10.0.0.2:8848"]);
    }
}
