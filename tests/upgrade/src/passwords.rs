//! The passwords that a node has stored for another site and for Nacos.
//!
//! A node lists both also when it cannot decrypt their passwords. So stand-ins listen at the recorded addresses, and answer each request
//! with an error that tells whether it had the password. The node shows that text in its status, and changes no data.

use crate::api::{Api, PASSWORD};
use crate::content::{Content, LINK_READ, SITES_READ};
use crate::{nacos, site};
use anyhow::{Context, ensure};
use muster_sdk::basic_authorization;
use muster_testkit::{Place, eventually};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

const RECOGNIZED: &str = "the stand-in knows this login";
/// A node repeats a refused request after at most 10 s.
const SENT_WITHIN: Duration = Duration::from_secs(30);

/// Starts the stand-ins, which answer until the process ends.
///
/// # Errors
/// Fails without root, and outside of a network namespace possibly because their port is in use.
pub fn listen() -> anyhow::Result<()> {
    for address in [nacos::ADDRESS, &Place::loopback(site::PORT).address()] {
        let listener = TcpListener::bind(address).with_context(|| format!("only root can listen at {address}"))?;
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                // A node that stops breaks its connection. It names any other failure itself.
                std::thread::spawn(move || answer(&stream));
            }
        });
    }
    Ok(())
}

fn answer(mut stream: &TcpStream) -> anyhow::Result<()> {
    let mut input = BufReader::new(stream);
    let lines = input.by_ref().lines().map_while(Result::ok);
    let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
    let header = |wanted: &str| {
        let mut headers = head.iter().filter_map(|line| line.split_once(": "));
        headers.find_map(|(name, value)| name.eq_ignore_ascii_case(wanted).then_some(value))
    };
    let mut form = String::new();
    let length = header("content-length").map_or(Ok(0), str::parse)?;
    input.take(length).read_to_string(&mut form)?;

    let of_site = basic_authorization(&format!("nacos:{PASSWORD}"));
    let is_from_site = header("authorization").is_some_and(|sent| of_site == sent);
    let is_from_link = form == format!("username=nacos&password={PASSWORD}");
    let message = if is_from_site || is_from_link {
        RECOGNIZED
    } else {
        "wrong login"
    };
    let body = format!(r#"{{"message":"{message}"}}"#);
    let head = format!("HTTP/1.1 500 \r\nConnection: close\r\nContent-Length: {}", body.len());
    Ok(write!(stream, "{head}\r\n\r\n{body}")?)
}

/// Checks that a node sends the passwords of the site and of the link, as far as `content` has them. Call [`listen`] first.
///
/// # Errors
/// Fails with the status of each that has lost its password.
pub async fn check(api: &Api, content: &Content) -> anyhow::Result<()> {
    let mut failures = Vec::new();
    for request in [SITES_READ, LINK_READ] {
        if !content.contains_key(request) {
            continue;
        }
        let sent = eventually(SENT_WITHIN, "the node sends the stored password", || async {
            let status = api.ok(request).await?.to_string();
            ensure!(status.contains(RECOGNIZED), "{request}: {status}");
            Ok(())
        });
        failures.extend(sent.await.err().map(|error| format!("{error:#}")));
    }
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}
