//! The client against servers and a proxy on this machine. Names that end in `.test` are only given to the proxy, which looks nothing up.

use crate::{Client, Options, Proxies, explain};
use http_body_util::Full;
use hyper::Request;
use rcgen::{
    BasicConstraints, Certificate, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa, KeyPair,
};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::PrivateKeyDer;
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};

const OK: &str = "HTTP/1.1 200 OK\r\n\r\n";
/// `ann:p@ss`, in lower case as [`answer`] returns it.
const LOGIN: &str = "proxy-authorization: basic yw5uonbac3m=\r\n";

/// Reads the head of a request, and sends `response`. Returns the head in lower case.
async fn answer(stream: &mut (impl AsyncRead + AsyncWrite + Unpin), response: &str) -> io::Result<String> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(stream.read_u8().await?);
    }
    stream.write_all(response.as_bytes()).await?;
    stream.flush().await?;
    Ok(String::from_utf8_lossy(&head).to_lowercase())
}

/// Answers one request in TLS. `key` need not belong to the certificate.
async fn answer_in_tls(stream: TcpStream, certificate: &Certificate, key: &KeyPair) -> io::Result<String> {
    let key = ring::sign::any_supported_type(&PrivateKeyDer::Pkcs8(key.serialize_der().into())).unwrap();
    let shown = SingleCertAndKey::from(CertifiedKey::new(vec![certificate.der().clone()], key));
    let config = ServerConfig::builder_with_provider(muster_certificates::crypto_provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(shown));
    answer(&mut TlsAcceptor::from(Arc::new(config)).accept(stream).await?, OK).await
}

async fn listen() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

/// Sends a request. `trusted` is the content of the file of authorities.
async fn get(url: &str, trusted: Option<String>, proxy: Option<SocketAddr>) -> Result<(), String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    let authority = trusted
        .map(|text| std::fs::write(&file, text).unwrap())
        .map(|()| file.path());
    let variable = |name: &str| {
        Some(format!(
            "http://ann:p%40ss@{}",
            proxy.filter(|_| name.starts_with("HTTP"))?
        ))
    };
    let options = Options {
        proxies: Proxies::from_variables(variable),
        connect_timeout: Duration::from_secs(60),
        ..Options::direct(authority)
    };
    let request = Request::get(url).body(Full::default()).unwrap();
    let response = Client::new(options).unwrap().request(request).await;
    assert!(response.map_err(|error| explain(&error))?.status().is_success());
    Ok(())
}

/// Asks a server at 127.0.0.1 that shows `certificate`.
async fn get_from(certificate: &Certificate, key: &KeyPair, trusted: Option<String>) -> Result<(), String> {
    let (listener, address) = listen().await;
    let url = format!("https://{address}/");
    let serve = async { answer_in_tls(listener.accept().await?.0, certificate, key).await };
    tokio::join!(get(&url, trusted, None), serve).0
}

fn params(common_name: &str, names: &[&str]) -> CertificateParams {
    let mut params = CertificateParams::new(names.iter().map(|name| name.to_string()).collect::<Vec<_>>()).unwrap();
    params.distinguished_name.push(DnType::CommonName, common_name);
    params
}

/// As `openssl req -x509` makes them.
fn authority(mut params: CertificateParams) -> CertificateParams {
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params
}

fn valid(mut params: CertificateParams, from: i32, to: i32) -> CertificateParams {
    (params.not_before, params.not_after) = (rcgen::date_time_ymd(from, 1, 1), rcgen::date_time_ymd(to, 1, 1));
    params
}

#[track_caller]
fn assert_outcome(outcome: Result<(), String>, fault: Option<&str>) {
    match (&outcome, fault) {
        (Ok(()), None) => {}
        (Err(said), Some(fault)) if said.contains(fault) => {}
        _ => panic!("{outcome:?}, expected {fault:?}"),
    }
}

#[tokio::test]
async fn a_request_to_this_machine_has_a_user_agent_and_goes_around_the_proxy() {
    let ((server, address), (_, closed)) = (listen().await, listen().await);
    let url = format!("http://{address}/keys?v=1");
    let serve = async { answer(&mut server.accept().await?.0, OK).await };
    let ((), head) = tokio::join!(async { get(&url, None, Some(closed)).await.unwrap() }, serve);
    let head = head.unwrap();
    assert!(
        head.starts_with("get /keys?v=1 http/1.1\r\n") && head.contains("user-agent: muster/"),
        "{head}"
    );
    assert!(!head.contains("proxy"), "{head}");
}

#[tokio::test]
async fn a_proxy_gets_the_whole_url_of_a_request_with_http_and_its_login() {
    let (proxy, address) = listen().await;
    let serve = async { answer(&mut proxy.accept().await?.0, OK).await };
    let ((), head) = tokio::join!(
        async { get("http://hooks.test/a?b", None, Some(address)).await.unwrap() },
        serve
    );
    let head = head.unwrap();
    assert!(
        head.starts_with("get http://hooks.test/a?b http/1.1\r\n") && head.contains(LOGIN),
        "{head}"
    );
}

#[tokio::test]
async fn a_request_with_https_goes_through_a_tunnel_and_the_server_does_not_get_the_login_of_the_proxy() {
    let key = KeyPair::generate().unwrap();
    let certificate = params("a", &["issuer.test"]).self_signed(&key).unwrap();
    let (proxy, address) = listen().await;
    let serve = async {
        let (mut stream, _) = proxy.accept().await.unwrap();
        let to_proxy = answer(&mut stream, OK).await.unwrap();
        (to_proxy, answer_in_tls(stream, &certificate, &key).await.unwrap())
    };
    let ask = async {
        get("https://issuer.test/keys", Some(certificate.pem()), Some(address))
            .await
            .unwrap()
    };
    let ((), (to_proxy, to_server)) = tokio::join!(ask, serve);
    assert!(
        to_proxy.starts_with("connect issuer.test:443 ") && to_proxy.contains(LOGIN),
        "{to_proxy}"
    );
    assert!(
        to_server.starts_with("get /keys ") && !to_server.contains("proxy"),
        "{to_server}"
    );
}

#[tokio::test]
async fn an_error_names_the_proxy_without_its_login() {
    let (proxy, address) = listen().await;
    let serve = async { answer(&mut proxy.accept().await?.0, "HTTP/1.1 407 Who\r\n\r\n").await };
    let (outcome, _) = tokio::join!(get("https://issuer.test/", None, Some(address)), serve);
    let expected = format!("through the proxy http://{address}/: tunnel error: proxy authorization required");
    assert_eq!(outcome, Err(expected));
}

#[tokio::test]
async fn a_certificate_that_is_its_own_authority_is_trusted_for_its_name_in_its_time() {
    let key = KeyPair::generate().unwrap();
    let own = || params("any", &["127.0.0.1"]);
    for (params, fault) in [
        (own(), None),
        (params("127.0.0.1", &[]), None),
        (
            params("other", &[]),
            Some("is not for 127.0.0.1: it has no subjectAltName"),
        ),
        (
            params("127.0.0.1", &["a.test", "::1"]),
            Some("is not for 127.0.0.1, but for a.test, "),
        ),
        (valid(own(), 2019, 2020), Some("has expired at 2020-01-01T00:00:00Z")),
        (
            valid(own(), 4000, 4001),
            Some("is not valid before 4000-01-01T00:00:00Z"),
        ),
    ] {
        let certificate = authority(params).self_signed(&key).unwrap();
        assert_outcome(get_from(&certificate, &key, Some(certificate.pem())).await, fault);
    }
}

#[tokio::test]
async fn a_copy_of_a_trusted_certificate_is_refused_without_its_key_and_so_is_one_with_the_same_names() {
    let [key, other_key] = [(); 2].map(|()| KeyPair::generate().unwrap());
    let [trusted, similar] =
        [&key, &other_key].map(|key| authority(params("a", &["127.0.0.1"])).self_signed(key).unwrap());
    for (shown, authority) in [
        (&trusted, Some(trusted.pem())),
        (&similar, Some(trusted.pem())),
        (&similar, None),
    ] {
        // A machine may have no authorities at all.
        let fault = if authority.is_some() {
            "is not signed by a trusted authority"
        } else {
            "authorit"
        };
        assert_outcome(get_from(shown, &other_key, authority).await, Some(fault));
    }
}

#[tokio::test]
async fn a_certificate_of_an_authority_is_checked_and_each_fault_has_a_sentence() {
    let new_issuer =
        |name| CertifiedIssuer::self_signed(authority(params(name, &[])), KeyPair::generate().unwrap()).unwrap();
    let (issuer, other, key) = (new_issuer("ca"), new_issuer("other"), KeyPair::generate().unwrap());
    let own = || params("any", &["127.0.0.1"]);
    let mut for_clients = own();
    for_clients.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    for (params, signer, fault) in [
        (own(), &issuer, None),
        (own(), &other, Some("is not signed by a trusted authority")),
        (params("127.0.0.1", &[]), &issuer, Some("it has no subjectAltName")),
        (params("any", &["10.0.0.1"]), &issuer, Some("but for 10.0.0.1; use")),
        (valid(own(), 2019, 2020), &issuer, Some("has expired at 2020-01-01")),
        (authority(own()), &issuer, Some("is that of an authority")),
        (for_clients, &issuer, Some("does not allow server authentication")),
    ] {
        let certificate = params.signed_by(&key, signer).unwrap();
        assert_outcome(get_from(&certificate, &key, Some(issuer.pem())).await, fault);
    }
}

#[tokio::test]
async fn https_to_a_port_without_tls_says_so() {
    let (server, address) = listen().await;
    let url = format!("https://{address}/");
    let serve = async {
        let (mut stream, _) = server.accept().await.unwrap();
        stream.write_all(OK.as_bytes()).await.unwrap();
        stream
    };
    let (outcome, _open) = tokio::join!(get(&url, None, None), serve);
    assert_outcome(outcome, Some("does not speak TLS"));
}
