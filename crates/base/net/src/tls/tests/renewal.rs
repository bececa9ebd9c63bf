//! Certificates that are replaced while the port is open.

use crate::testing::{Authority, Folder, Issued, Port, TlsClient};
use crate::tls::{Flaw, LoadError, Protocol, Tls};
use muster_runtime::{Shutdown, Tasks};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

#[tokio::test]
async fn a_renewed_certificate_serves_new_connections_and_ends_none() {
    let (before, after) = (Authority::generate(), Authority::generate());
    let folder = Folder::with(&before.server());
    let port = Port::open(&folder.config(), Protocol::Http).await;
    let (taken, asked) = port.meet(&TlsClient::trusting(&before)).await;
    let (mut taken, mut asked) = (taken.unwrap(), asked.unwrap());
    assert!(!port.tls.reload().unwrap(), "nothing has changed");

    folder.put(&after.server());
    assert!(port.tls.reload().unwrap());
    assert!(port.meet(&TlsClient::trusting(&after)).await.0.is_ok());
    assert!(port.meet(&TlsClient::trusting(&before)).await.0.is_err());
    taken.write_all(b"x").await.unwrap();
    taken.flush().await.unwrap();
    assert_eq!(asked.read_u8().await.unwrap(), b'x', "the old connection goes on");
}

#[tokio::test]
async fn a_new_file_that_cannot_be_used_is_refused_once_and_the_old_stays() {
    let authority = Authority::generate();
    let folder = Folder::with(&authority.server());
    let port = Port::open(&folder.config(), Protocol::Http).await;
    let client = TlsClient::trusting(&authority);

    // An incomplete renewal: the certificate is new, but its key is not there yet.
    let renewed = authority.server();
    folder.write("tls.crt", &renewed.certificate);
    assert!(port.tls.reload().is_err());
    assert!(!port.tls.reload().unwrap(), "said twice");
    assert!(port.meet(&client).await.0.is_ok());

    folder.write("tls.key", &renewed.key);
    assert!(port.tls.reload().unwrap());
    assert!(port.meet(&client).await.0.is_ok());

    std::fs::remove_file(folder.path("tls.crt")).unwrap();
    assert!(port.tls.reload().is_err());
    assert!(!port.tls.reload().unwrap(), "said twice");
    assert!(port.meet(&client).await.0.is_ok());
}

#[tokio::test]
async fn a_client_authority_is_renewed_like_the_certificate() {
    let (authority, before, after) = (Authority::generate(), Authority::generate(), Authority::generate());
    let folder = Folder::with(&authority.server());
    let port = Port::open(&folder.mutual(&before), Protocol::Grpc).await;
    folder.write("clients.crt", &after.pem());
    assert!(port.tls.reload().unwrap());
    let old = TlsClient::showing(&authority, &before.client());
    assert!(port.meet(&old).await.0.is_err());
    let new = TlsClient::showing(&authority, &after.client());
    assert!(port.meet(&new).await.0.is_ok());
}

#[tokio::test(start_paused = true)]
async fn the_files_are_checked_every_minute_until_shutdown() {
    let (before, after) = (Authority::generate(), Authority::generate());
    let folder = Folder::with(&before.server());
    let port = Port::open(&folder.config(), Protocol::Http).await;
    let tasks = Tasks::new(Shutdown::new());
    port.tls.follow_files(&tasks);
    folder.put(&after.server());
    tokio::time::sleep(Duration::from_secs(50)).await;
    assert!(port.meet(&TlsClient::trusting(&before)).await.0.is_ok());
    tokio::time::sleep(Duration::from_secs(20)).await;
    assert!(port.meet(&TlsClient::trusting(&after)).await.0.is_ok());
    tasks.shutdown().begin();
    assert!(tasks.ended_within(Duration::from_secs(1)).await);
}

#[tokio::test]
async fn a_certificate_that_clients_would_refuse_does_not_replace_a_valid_one() {
    let authority = Authority::generate();
    let folder = Folder::with(&authority.server());
    let port = Port::open(&folder.config(), Protocol::Http).await;
    assert!(Tls::check(&folder.config()).is_empty());
    let (expired, early) = (
        authority.server_between(2010, 2020),
        authority.server_between(3000, 3001),
    );
    for flawed in [expired, early, authority.client()] {
        folder.put(&flawed);
        assert!(matches!(port.tls.reload(), Err(LoadError::Flawed { .. })));
        assert!(!port.tls.reload().unwrap(), "said twice");
        assert!(port.meet(&TlsClient::trusting(&authority)).await.1.is_ok());
        let found = Tls::check(&folder.config());
        assert_eq!(found[0].path(), Some(&*folder.path("tls.crt")));
    }
}

#[test]
fn a_certificate_that_has_come_early_is_used_when_it_is_valid() {
    const YEAR_2030: u64 = 1_893_456_000;
    let authority = Authority::generate();
    let folder = Folder::with(&authority.server());
    let tls = Tls::load(&folder.config(), Protocol::Http).unwrap();
    folder.put(&authority.server_between(2030, 2031));
    tls.reload_at(YEAR_2030 - 1).unwrap_err();
    assert!(tls.reload_at(YEAR_2030).unwrap());
}

#[test]
fn an_expired_certificate_is_replaced_also_by_one_that_is_not_valid_yet() {
    let authority = Authority::generate();
    let folder = Folder::with(&authority.server_between(2010, 2020));
    let tls = Tls::load(&folder.config(), Protocol::Http).unwrap();
    folder.put(&authority.server_between(3000, 3001));
    assert!(tls.reload().unwrap());
}

#[test]
fn an_expired_issuer_in_the_file_does_not_let_an_expired_certificate_replace_a_valid_one() {
    let authority = Authority::expired();
    let with_issuer = |issued: Issued| Issued {
        certificate: format!("{}{}", issued.certificate, authority.pem()),
        key: issued.key,
    };
    let folder = Folder::with(&with_issuer(authority.server()));
    let tls = Tls::load(&folder.config(), Protocol::Http).unwrap();
    let found = Tls::check(&folder.config());
    assert!(
        matches!(
            found[..],
            [LoadError::Flawed {
                flaw: Flaw::Issuer(_),
                ..
            }]
        ),
        "{found:?}"
    );
    folder.put(&with_issuer(authority.server_between(2010, 2020)));
    tls.reload().unwrap_err();
    folder.put(&with_issuer(authority.server()));
    assert!(tls.reload().unwrap());
}
