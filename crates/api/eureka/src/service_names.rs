//! The names of applications and of their services. Eureka allows any character, so a name that is not plain is percent-encoded.
//! The setting `naming.relaxed_names` does not change that, because it would rename running applications.

use muster_model::{NameError, ServiceName};
use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};

/// All that is not ASCII is encoded, too.
const ENCODED: &AsciiSet = &CONTROLS.add(b' ').add(b'@').add(b'%');

/// Returns the name of the service for a name that an Eureka client has sent.
pub(crate) fn service_name(sent: &str) -> Result<ServiceName, NameError> {
    match ServiceName::parse(sent) {
        Ok(name) if name.check_plain().is_ok() => Ok(name),
        _ => ServiceName::parse(&utf8_percent_encode(sent, ENCODED).to_string()),
    }
}

/// Returns the name of the application that a service belongs to, in upper case.
pub(crate) fn app_name(service: &ServiceName) -> String {
    match percent_decode_str(service.as_str()).decode_utf8() {
        Ok(sent) if service_name(&sent).is_ok_and(|name| name == *service) => sent.to_uppercase(),
        _ => service.as_str().to_uppercase(),
    }
}

/// Returns the text with which the names of the applications begin whose services begin with `prefix`.
pub(crate) fn app_prefix(prefix: &str) -> String {
    prefix.split('%').next().unwrap_or_default().to_uppercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_that_no_service_may_have_are_encoded() {
        for (sent, service) in [
            ("orders", "orders"),
            ("a%41", "a%41"),
            ("my orders", "my%20orders"),
            ("@project.name@", "%40project.name%40"),
            ("\u{8ba2}%", "%E8%AE%A2%25"),
        ] {
            let name = service_name(sent).unwrap();
            assert_eq!((name.as_str(), app_name(&name)), (service, sent.to_uppercase()));
        }
    }
}
