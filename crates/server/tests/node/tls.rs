//! TLS for HTTP and gRPC clients.

use crate::papers::Authority;
use crate::process::{Process, said};
use muster_sdk::{Client, Config, Error, Tls};
use muster_testkit::Signal;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

/// The preface of HTTP/2, and an empty settings frame.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
const SETTINGS: u8 = 4;

fn flags(pairs: &[(&str, &PathBuf)]) -> Vec<String> {
    let texts = |(flag, path): &(&str, &PathBuf)| [(*flag).to_owned(), path.display().to_string()];
    pairs.iter().flat_map(texts).collect()
}

fn client(server: String, tls: Option<Tls>) -> Client {
    Client::new(&Config {
        servers: vec![server],
        tls,
        ..Config::default()
    })
    .unwrap()
}

/// Returns the type of the first HTTP/2 frame that the server sends.
async fn first_frame(stream: &mut (impl AsyncReadExt + AsyncWriteExt + Unpin)) -> std::io::Result<u8> {
    stream.write_all(PREFACE).await?;
    stream.flush().await?;
    let mut head = [0; 9];
    stream.read_exact(&mut head).await?;
    Ok(head[3])
}

async fn grpc_in_tls(address: &str, authority: &Authority) -> std::io::Result<u8> {
    let mut roots = RootCertStore::empty();
    roots
        .add(CertificateDer::from_pem_file(authority.ca()).unwrap())
        .unwrap();
    let mut config = ClientConfig::builder_with_provider(muster_certificates::crypto_provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    config.alpn_protocols = vec![b"h2".to_vec()];
    let stream = TcpStream::connect(address).await?;
    let name = ServerName::try_from("127.0.0.1").unwrap();
    first_frame(&mut TlsConnector::from(Arc::new(config)).connect(name, stream).await?).await
}

async fn grpc_in_plaintext(address: &str) -> std::io::Result<u8> {
    first_frame(&mut TcpStream::connect(address).await?).await
}

#[tokio::test]
async fn with_a_certificate_http_and_grpc_accept_only_tls() {
    let authority = Authority::new();
    let (certificate, key) = authority.issue("server");
    let process = Process::start(&flags(&[("--tls-certificate", &certificate), ("--tls-key", &key)]));
    let trusting = Tls {
        authority: authority.ca(),
        identity: None,
    };
    let secured = client(format!("https://{}", process.http), Some(trusting));
    secured.cluster_status().await.unwrap();
    match client(process.http.clone(), None).cluster_status().await {
        Err(Error::Refused {
            status: 400, message, ..
        }) => assert_eq!(message, "this port speaks TLS: ask by https"),
        other => panic!("{other:?}"),
    }
    for address in [&process.grpc, &process.http] {
        assert_eq!(grpc_in_tls(address, &authority).await.unwrap(), SETTINGS);
        assert!(grpc_in_plaintext(address).await.is_err());
    }
}

#[tokio::test]
async fn grpc_clients_need_their_certificate_on_the_main_port_too_although_http_clients_need_none() {
    let authority = Authority::new();
    let (certificate, key) = authority.issue("server");
    let mut arguments = flags(&[
        ("--tls-certificate", &certificate),
        ("--tls-key", &key),
        ("--tls-client-authority", &authority.ca()),
    ]);
    arguments.extend(["--set=tls.http=tls", "--set=tls.http_plaintext_too=true"].map(str::to_owned));
    let process = Process::start(&arguments);
    assert_eq!(process.started["grpc_on_main_port"], true);
    client(process.http.clone(), None).cluster_status().await.unwrap();
    assert!(grpc_in_tls(&process.http, &authority).await.is_err());
    assert!(grpc_in_plaintext(&process.http).await.is_err());
}

#[tokio::test]
async fn both_ports_share_the_limit_of_grpc_connections() {
    let process = Process::start(&["--set=grpc.connections_max=1".to_owned()]);
    let mut held = TcpStream::connect(&process.http).await.unwrap();
    assert_eq!(first_frame(&mut held).await.unwrap(), SETTINGS);
    assert!(grpc_in_plaintext(&process.grpc).await.is_err());
}

#[tokio::test]
async fn with_a_client_authority_http_clients_need_a_certificate_and_grpc_clients_only_if_the_settings_say_so() {
    let authority = Authority::new();
    let (certificate, key) = authority.issue("server");
    let mut arguments = flags(&[
        ("--tls-certificate", &certificate),
        ("--tls-key", &key),
        ("--tls-client-authority", &authority.ca()),
    ]);
    arguments.extend(["--set", "tls.grpc=tls"].map(str::to_owned));
    let process = Process::start(&arguments);
    let asking = |identity| {
        let tls = Tls {
            authority: authority.ca(),
            identity,
        };
        client(format!("https://{}", process.http), Some(tls))
    };
    assert!(asking(None).cluster_status().await.is_err());
    asking(Some(authority.issue("client"))).cluster_status().await.unwrap();
    assert_eq!(grpc_in_tls(&process.grpc, &authority).await.unwrap(), SETTINGS);
    assert!(
        grpc_in_tls(&process.http, &authority).await.is_err(),
        "the main port still needs a certificate"
    );
}

#[test]
fn traces_are_sent_over_tls_to_a_collector_with_https() {
    let authority = Authority::new();
    let (certificate, key) = authority.issue("server");
    let mut arguments = flags(&[("--tls-certificate", &certificate), ("--tls-key", &key)]);
    arguments.extend(["--set=tls.http_plaintext_too=true", "--set=collector.enabled=true"].map(str::to_owned));
    let collector = Process::start(&arguments);
    let node = Process::start(&[
        format!("--set=tracing.otlp=https://{}", collector.http),
        format!("--set=tracing.authority={}", authority.ca().display()),
    ]);
    let trace = "4bf92f3577b34da6a3ce929d0e0e4736";
    let parent = format!("traceparent: 00-{trace}-000000000000000b-01\r\n");
    // A node drops spans if the collector does not answer in time, so send requests until some spans arrive.
    let has_arrived = (0..600).any(|_| {
        node.ask("GET", "/nacos/v1/ns/instance/list?serviceName=any", &parent);
        std::thread::sleep(Duration::from_millis(100));
        let found = collector.ask("GET", &format!("/api/v2/trace/{trace}"), "");
        found.starts_with("HTTP/1.1 200")
    });
    assert!(has_arrived);
}

#[tokio::test]
async fn a_port_can_accept_connections_with_and_without_tls_and_the_node_stops_in_order() {
    let authority = Authority::new();
    let (certificate, key) = authority.issue("server");
    let mut arguments = flags(&[("--tls-certificate", &certificate), ("--tls-key", &key)]);
    arguments.extend(["--set", "tls.http=off", "--set", "tls.grpc_plaintext_too=true"].map(str::to_owned));
    let process = Process::start(&arguments);
    client(process.http.clone(), None).cluster_status().await.unwrap();
    assert_eq!(grpc_in_tls(&process.grpc, &authority).await.unwrap(), SETTINGS);
    let mut held = TcpStream::connect(&process.grpc).await.unwrap();
    assert_eq!(first_frame(&mut held).await.unwrap(), SETTINGS);
    let silent = TcpStream::connect(&process.grpc).await.unwrap();
    let steps = process.stop();
    let names: Vec<_> = steps.iter().map(|(name, _)| name.as_str()).collect();
    assert_eq!(
        names,
        [
            "stop being ready",
            "move gRPC clients",
            "stop accepting",
            "drain pushes",
            "drain copies",
            "transfer leadership",
            "close the log",
            "end tasks"
        ]
    );
    let late: Vec<_> = steps.iter().filter(|(_, in_time)| !in_time).collect();
    assert!(late.is_empty(), "{late:?}");
    drop((held, silent));
}

#[tokio::test]
async fn a_site_reads_another_one_with_mutual_tls_only_if_it_trusts_its_authority() {
    let authority = Authority::new();
    let (ca, (certificate, key)) = (authority.ca(), authority.issue("server"));
    let start = |pairs: &[(&str, &PathBuf)]| {
        Process::start(
            &pairs
                .iter()
                .map(|(key, path)| format!("--set={key}={}", path.display()))
                .collect::<Vec<_>>(),
        )
    };
    let home = start(&[
        ("tls.certificate", &certificate),
        ("tls.key", &key),
        ("tls.client_authority", &ca),
    ]);
    let site = muster_sdk::sites::NewSite {
        name: "east".to_owned(),
        from: format!("https://{}", home.http),
        ..Default::default()
    };
    let settings = [
        ("sites.certificate", &certificate),
        ("sites.key", &key),
        ("sites.authority", &ca),
    ];
    let (doubting, trusting) = (start(&settings[..2]), start(&settings));
    let refused = client(doubting.http.to_string(), None)
        .add_site(&site)
        .await
        .unwrap_err()
        .to_string();
    assert!(refused.contains("certificate"), "{refused}");
    assert!(
        client(trusting.http.to_string(), None)
            .add_site(&site)
            .await
            .unwrap()
            .is_connected
    );
}

#[tokio::test]
async fn an_expired_certificate_is_refused_at_a_reload_and_doctor_names_it_and_a_broken_file_of_settings() {
    let authority = Authority::new();
    let (certificate, key) = authority.issue("server");
    let settings = authority.ca().with_file_name("my settings.toml");
    std::fs::write(&settings, "").unwrap();
    let mut process = Process::start(&flags(&[
        ("--tls-certificate", &certificate),
        ("--tls-key", &key),
        ("--config", &settings),
    ]));

    authority.issue_until("server", 2020);
    std::fs::write(&settings, "no_such_setting = 1").unwrap();
    process.node.signal(Signal::Hangup).unwrap();
    let (server, ca) = (
        format!("https://{}", process.http),
        authority.ca().display().to_string(),
    );
    let expected = [
        format!("{} of member 1 has an expired certificate", certificate.display()),
        format!("{} of member 1 has a wrong content", settings.display()),
    ];
    let doctor_names = async |wanted: bool| {
        let output = said(&["doctor", "--server", &server, "--ca", &ca]);
        let text = String::from_utf8(output.stdout)?;
        anyhow::ensure!(
            !text.is_empty() && expected.iter().all(|words| text.contains(words) == wanted),
            "{text}"
        );
        Ok(())
    };
    let soon = Duration::from_secs(60);
    process.line("the new TLS files cannot be used; the old ones stay in use");
    muster_testkit::eventually(soon, "doctor names both", || doctor_names(true))
        .await
        .unwrap();
    assert_eq!(grpc_in_tls(&process.grpc, &authority).await.unwrap(), SETTINGS);

    authority.issue("server");
    std::fs::write(&settings, "").unwrap();
    process.node.signal(Signal::Hangup).unwrap();
    muster_testkit::eventually(soon, "doctor names none", || doctor_names(false))
        .await
        .unwrap();
}
