//! The settings of TLS for a client.

use crate::chain::chain_of;
use crate::files::{Error, authorities, certificates, private_key};
use crate::verifier::{Trusted, Verifier};
use std::path::Path;
use std::sync::Arc;
use tokio_rustls::rustls::ClientConfig;

/// Returns the settings of a client that trusts the certificates in the file `authority`, or else those of this machine.
/// `identity` names the files with the client's own certificate and its key.
///
/// # Errors
/// A file cannot be read or has the wrong content.
pub fn client_config(authority: Option<&Path>, identity: Option<(&Path, &Path)>) -> Result<ClientConfig, Error> {
    client_config_with(authority, identity, muster_text::read_small)
}

/// As [`client_config`], for contents that need not be in files. `read` returns the content of each name.
///
/// # Errors
/// `read` fails, or a content is wrong.
pub fn client_config_with(
    authority: Option<&Path>,
    identity: Option<(&Path, &Path)>,
    read: impl Fn(&Path) -> std::io::Result<Vec<u8>>,
) -> Result<ClientConfig, Error> {
    let read = |path: &Path| read(path).map_err(|error| Error::new(path, error));
    let trusted = authority.map(|path| {
        let certificates = certificates(path, &read(path)?)?;
        let roots = authorities(path, &certificates)?;
        Ok(Trusted { roots, certificates })
    });
    let provider = crate::crypto_provider();
    let verifier = Verifier {
        trusted: trusted.transpose()?,
        algorithms: provider.signature_verification_algorithms,
    };
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("ring supports the default versions")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let Some((path, key_path)) = identity else {
        return Ok(builder.with_no_client_auth());
    };
    let found = certificates(path, &read(path)?)?;
    let key = private_key(key_path, &read(key_path)?)?;
    let chain = chain_of((key_path, &key), (path, found))?;
    let config = builder.with_client_auth_cert(chain, key);
    config.map_err(|error| Error::new(path, crate::explain::explain(&error)))
}
