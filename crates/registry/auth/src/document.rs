//! Reads the documents of external issuers, from files and over HTTP.
//!
//! Redirects are not followed. Otherwise an issuer could choose which servers a node connects to.

use bytes::Bytes;
use http_body_util::Full;
use hyper::header::ACCEPT;
use hyper::{Request, StatusCode};
use muster_outbound::{Client, Options};
use muster_runtime::blocking;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The largest document that is read over HTTP. Key sets with certificates have some 10 KiB.
const DOCUMENT_BYTES_MAX: usize = 1 << 20;

pub(crate) type Error = Box<dyn std::error::Error + Send + Sync>;

/// Returns the content of a URL or file. `authority` is a PEM file with the certificates that sign those of the server. `None`: the
/// public certificate authorities.
///
/// # Errors
/// The error is a text for operators.
pub(crate) async fn read(place: &str, authority: Option<&Path>) -> Result<Bytes, Error> {
    if !place.starts_with("http://") && !place.starts_with("https://") {
        let path = PathBuf::from(place);
        let content = blocking(move || muster_text::read_small(&path)).await??;
        return Ok(muster_text::decode_keys(&content).into());
    }
    let request = Request::get(place)
        .header(ACCEPT, "application/json")
        .body(Full::default())?;
    match send(&client(authority).await?, request).await? {
        (StatusCode::OK, body) => Ok(body),
        (status, _) => Err(format!("the server answers {status}").into()),
    }
}

/// Reads the certificate authorities, which takes some time.
pub(crate) async fn client(authority: Option<&Path>) -> Result<Client, Error> {
    let authority = authority.map(Path::to_owned);
    Ok(blocking(move || Client::new(Options::external(authority.as_deref()))).await??)
}

/// Sends a request to an issuer, and returns the status and the body of the response. The caller limits the time.
pub(crate) async fn send(client: &Client, request: Request<Full<Bytes>>) -> Result<(StatusCode, Bytes), Error> {
    let response = client.fetch(request, DOCUMENT_BYTES_MAX, Duration::MAX).await?;
    Ok((response.status(), response.into_body()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{CertificateParams, KeyPair};
    use std::sync::Arc;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio_rustls::TlsAcceptor;
    use tokio_rustls::rustls::ServerConfig;
    use tokio_rustls::rustls::pki_types::PrivatePkcs8KeyDer;

    /// Reads from a server that answers one request with `response`. Also returns the request.
    async fn against(response: String) -> (Result<Bytes, String>, String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/keys?v=1", listener.local_addr().unwrap());
        let serve = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut asked = vec![0; 4_096];
            let length = stream.read(&mut asked).await.unwrap();
            // The client may have closed the connection after the first part.
            let _ = stream.write_all(response.as_bytes()).await;
            String::from_utf8_lossy(&asked[..length]).to_lowercase()
        };
        let (read, asked) = tokio::join!(read(&url, None), serve);
        (read.map_err(|error| error.to_string()), asked)
    }

    #[tokio::test]
    async fn a_document_is_read_over_http() {
        let (read, asked) = against("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}".to_owned()).await;
        assert_eq!(read.unwrap(), "{}");
        assert!(asked.starts_with("get /keys?v=1 http/1.1\r\n"), "{asked}");
        assert!(asked.contains("user-agent: muster/"), "{asked}");
        assert!(asked.contains("host: 127.0.0.1:"), "{asked}");
    }

    #[tokio::test]
    async fn a_document_is_read_over_tls_from_a_server_that_the_authority_has_certified() {
        let folder = tempfile::tempdir().unwrap();
        let certify = |name: &str| {
            let (path, key) = (folder.path().join(name), KeyPair::generate().unwrap());
            let params = CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
            let certificate = params.self_signed(&key).unwrap();
            std::fs::write(&path, certificate.pem()).unwrap();
            (path, certificate, key)
        };
        let (own, certificate, key) = certify("own.pem");
        let (other, ..) = certify("other.pem");
        let key = PrivatePkcs8KeyDer::from(key.serialize_der());
        let config = ServerConfig::builder_with_provider(muster_certificates::crypto_provider())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![certificate.der().clone()], key.into())
            .unwrap();
        let acceptor = TlsAcceptor::from(Arc::new(config));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://{}/keys", listener.local_addr().unwrap());
        for (authority, is_read) in [(own, true), (other, false)] {
            let serve = async {
                let (stream, _) = listener.accept().await.unwrap();
                // A client that does not trust the certificate ends the handshake.
                if let Ok(mut stream) = acceptor.accept(stream).await {
                    stream.read_exact(&mut [0; 3]).await.unwrap();
                    let answer = b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}";
                    stream.write_all(answer).await.unwrap();
                    stream.flush().await.unwrap();
                    // Wait until the client closes the connection.
                    let _ = stream.read_to_end(&mut Vec::new()).await;
                }
            };
            let (read, ()) = tokio::join!(read(&url, Some(&authority)), serve);
            assert_eq!(read.is_ok(), is_read, "{read:?}");
        }
    }

    #[tokio::test]
    async fn redirects_and_endless_documents_are_refused() {
        let moved = "HTTP/1.1 302 Found\r\nlocation: http://10.0.0.1/\r\ncontent-length: 0\r\n\r\n";
        let (read, _) = against(moved.to_owned()).await;
        assert_eq!(read.unwrap_err(), "the server answers 302 Found");
        let length = DOCUMENT_BYTES_MAX + 1;
        let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {length}\r\n\r\n");
        let (read, _) = against(head + &"x".repeat(length)).await;
        assert!(read.is_err());
    }

    #[tokio::test]
    async fn a_missing_file_and_a_wrong_authority_are_errors() {
        assert!(read("/nowhere/keys.json", None).await.is_err());
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ca.pem");
        std::fs::write(&path, "no certificate").unwrap();
        let error = read("https://127.0.0.1:1/keys", Some(&path))
            .await
            .unwrap_err()
            .to_string();
        assert!(error.contains("ca.pem: holds no certificate"), "{error}");
    }
}
