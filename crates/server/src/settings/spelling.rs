//! Other spellings of values, for all settings: any letter case for choices and truth values, and host names in addresses.

use crate::names::own_address;
use figment::error::Kind;
use figment::value::Value;
use muster_resolver::Resolver;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};

const NO_ADDRESS: &str = "must be HOST:PORT, such as localhost:8848, 0.0.0.0:8848 or [::]:8848";

/// Returns the address of a host name with a port.
pub(super) type Resolve = fn(&str, u16) -> io::Result<SocketAddr>;

pub(super) fn resolve_localhost(host: &str, port: u16) -> io::Result<SocketAddr> {
    match host.eq_ignore_ascii_case("localhost") {
        true => Ok((Ipv4Addr::LOCALHOST, port).into()),
        false => Err(io::ErrorKind::NotFound.into()),
    }
}

pub(super) fn resolve_by_system(host: &str, port: u16) -> io::Result<SocketAddr> {
    resolve_localhost(host, port).or_else(|_| Ok((own_address(Resolver::shared(), host)?, port).into()))
}

/// Returns the usual spelling of a value that deserialization has refused, or why there is none. `None`: `refusal` says why.
///
/// `accepts` says whether the setting would take another value, which tells its type.
pub(super) fn respell(
    value: &Value,
    refusal: &Kind,
    accepts: impl Fn(Value) -> bool,
    resolve: Resolve,
) -> Option<Result<Value, String>> {
    let text = value.as_str().unwrap_or_default().trim();
    match refusal {
        Kind::UnknownVariant(_, known) => {
            let found = known.iter().find(|known| known.eq_ignore_ascii_case(text))?;
            Some(Ok(Value::from(*found)))
        }
        _ if accepts(true.into()) => Some(truth(text).map(Value::from)),
        // A setting for any text or path takes an address, too.
        _ if accepts("127.0.0.1:1".into()) && !accepts("text".into()) => {
            Some(address(text, resolve).map(|address| address.to_string().into()))
        }
        _ => None,
    }
}

fn truth(text: &str) -> Result<bool, String> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" => Ok(true),
        "false" | "no" | "off" => Ok(false),
        _ => Err("must be true or false".to_owned()),
    }
}

fn address(text: &str, resolve: Resolve) -> Result<SocketAddr, String> {
    if let Ok(address) = text.parse() {
        return Ok(address);
    }
    let (host, port) = text.split_once(':').ok_or(NO_ADDRESS)?;
    // The system takes a mistyped `10.0.1` for 10.0.0.1, and `0` for all addresses.
    let last_label = host.trim_end_matches('.').rsplit('.').next();
    let is_name = last_label.is_some_and(|label| label.contains(char::is_alphabetic) && !label.starts_with("0x"));
    let port = port.parse().ok().filter(|_| is_name).ok_or(NO_ADDRESS)?;
    resolve(host, port).map_err(|error| format!("the host name cannot be resolved: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::Layers;

    #[test]
    fn a_file_from_windows_with_other_spellings_gives_the_same_settings() {
        let folder = tempfile::tempdir().unwrap();
        let load = |bytes: Vec<u8>| {
            let path = folder.path().join("muster.toml");
            std::fs::write(&path, bytes).unwrap();
            Layers::default().file(&path).unwrap()
        };
        let clean = "listen = '127.0.0.1:9'\nforce_open = true\n[access]\nmode = 'enforced'\n[log]\nformat = 'json'\n";
        let clean = load(clean.into()).flag("--set", "grpc.listen", "127.0.0.1:7").load();
        let typed = "\u{feff}listen = 'LocalHost:9'\r\n[access]\r\nmode = 'ENFORCED'\r\n";
        for bytes in [typed.into(), typed.encode_utf16().flat_map(u16::to_le_bytes).collect()] {
            let variables = [("MUSTER_FORCE_OPEN", "True"), ("MUSTER_LOG__FORMAT", "Json\r")];
            let layers = load(bytes).environment(variables.map(|(name, value)| (name.into(), value.into())));
            let settings = layers.flag("--set", "grpc.listen", "localhost:7").load();
            assert_eq!(&settings.unwrap(), clean.as_ref().unwrap());
        }
    }

    #[test]
    fn a_name_gives_its_address_and_a_mistyped_address_is_no_name() {
        let resolve: Resolve = |_, _| Ok("10.0.0.2:1".parse().unwrap());
        assert_eq!(address("node-1.example:1", resolve).unwrap().to_string(), "10.0.0.2:1");
        for text in ["10.0.1:1", "0:1", ":1", "node", "node:http", "::1:1", "http://node:1"] {
            assert_eq!(address(text, resolve).unwrap_err(), NO_ADDRESS, "{text}");
        }
        let refused = Layers::default().flag("--listen", "listen", "8848").load().unwrap_err();
        assert!(refused.to_string().ends_with(NO_ADDRESS), "{refused}");
    }
}
