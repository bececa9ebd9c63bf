//! Provides the service `hello` until Ctrl-C, and then leaves without failed calls.
//!
//! Start a registry with `muster dev`, and then this program, as often as you like:
//!
//! ```text
//! cargo run -p muster-sdk --example register
//! cargo run -p muster-sdk --example discover
//! ```
#![allow(clippy::print_stdout, reason = "a program for the terminal")]

use muster_sdk::{Instance, Naming};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

/// The ports of the nodes of `muster dev`.
const SERVERS: [&str; 3] = ["127.0.0.1:8848", "127.0.0.1:8858", "127.0.0.1:8868"];

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    let naming = Naming::builder()
        .servers(SERVERS)
        .app("register")
        .drain_wait(Duration::from_secs(5))
        .build()?;
    let registration = naming.register("hello", Instance::local(address.port())).await?;
    println!("http://{address} is registered as hello; press Ctrl-C to end");
    let leaving = async {
        tokio::signal::ctrl_c().await?;
        // Calls are answered until nobody makes them any more.
        Ok::<_, Box<dyn std::error::Error>>(registration.drain().await?)
    };
    tokio::select! {
        drained = leaving => println!("left: {:?}", drained?),
        served = serve(&listener) => served?,
    }
    Ok(())
}

async fn serve(listener: &TcpListener) -> std::io::Result<()> {
    let text = format!("hello from {}\n", listener.local_addr()?);
    loop {
        let (connection, _) = listener.accept().await?;
        // A connection that is silent or fails disturbs no other one.
        #[allow(clippy::disallowed_methods, reason = "this program is not a part of muster")]
        tokio::spawn(answer(connection, text.clone()));
    }
}

async fn answer(mut connection: TcpStream, text: String) -> std::io::Result<()> {
    let mut request = [0; 1024];
    let _ = connection.read(&mut request).await?;
    let head = format!(
        "HTTP/1.1 200 OK\r\ncontent-length: {}\r\nconnection: close\r\n\r\n",
        text.len()
    );
    connection.write_all((head + &text).as_bytes()).await
}
