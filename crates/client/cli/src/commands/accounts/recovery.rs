//! `muster user first-admin` and `recover-admin`. Both prove access to the data folder of a server.
//!
//! The first reads a secret there. The second writes one, and sends the same secret to the server.

use crate::address::host_of;
use crate::connection::Connection;
use crate::output::Output;
use crate::password;
use anyhow::Context;
use muster_runtime::system;
use muster_sdk::Client;
use std::fs;
use std::io::{self, Write};
use std::net::{ToSocketAddrs, UdpSocket};
use std::path::{Path, PathBuf};

/// The name of the file that servers look for.
const FILE: &str = "recovery-token";

pub(crate) async fn first_admin(
    given: Option<PathBuf>,
    connection: &Connection,
    output: &mut Output,
) -> anyhow::Result<()> {
    let (client, file) = match given {
        Some(file) => (connection.client()?, Some(file)),
        None => own_server(connection).await?,
    };
    let token = file.as_ref().map(muster_text::read_secret).transpose();
    let token = token
        .context("cannot read the token, which only the server's user may read until there is an administrator")?;
    let admin = client
        .create_first_admin(Some(&password::read_new()?), token.as_deref())
        .await?;
    output.done(&format!("created the administrator {}", admin.username))
}

/// Returns a server on this machine, and the file with its token. A server elsewhere must not get a file from here.
async fn own_server(connection: &Connection) -> anyhow::Result<(Client, Option<PathBuf>)> {
    let mut servers = connection.client_of_each_server()?.into_iter();
    let (_, client) = servers.find(|(server, _)| is_on_this_machine(server)).with_context(|| {
        let host = host_of(&connection.server[0]);
        format!("run this command on the machine {host}, or copy the file bootstrap-token from its data folder for --bootstrap-token")
    })?;
    let file = client.bootstrap_file().await?.map(PathBuf::from);
    // Whoever holds the port could name a link to another secret.
    let file = file.map(|file| file.canonicalize().unwrap_or(file));
    Ok((client, file.filter(|file| file.ends_with("bootstrap-token"))))
}

fn is_on_this_machine(server: &str) -> bool {
    let mut addresses = server.to_socket_addrs().into_iter().flatten();
    addresses.any(|address| UdpSocket::bind((address.ip(), 0)).is_ok())
}

pub(crate) async fn recover_admin(data_dir: &Path, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    let password = password::read_new()?;
    let secret = password::random_digits::<32>();
    let _file = SecretFile::write(data_dir, &secret).with_context(|| data_dir.display().to_string())?;
    let recovered = client.create_first_admin(Some(&password), Some(&secret)).await;
    let admin = recovered.with_context(|| format!("is {} the data folder of this server?", data_dir.display()))?;
    output.done(&format!("set the password of the administrator {}", admin.username))
}

/// A file that exists as long as this value.
struct SecretFile(PathBuf);

impl SecretFile {
    fn write(folder: &Path, secret: &str) -> io::Result<Self> {
        let owner = fs::metadata(folder)?;
        let path = folder.join(FILE);
        // An earlier command that was killed can have left one.
        let _ = fs::remove_file(&path);
        let mut file = system::private_file().write(true).create_new(true).open(&path)?;
        let written = Self(path);
        // The server may run as another user than root.
        system::give_to_owner_of(&owner, &file)?;
        writeln!(file, "{secret}")?;
        Ok(written)
    }
}

impl Drop for SecretFile {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}
