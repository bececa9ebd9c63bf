//! Limits that a registration must keep.

use crate::{Config, Error};
use muster_model::{
    BeatTimings, ClusterSettings, ErrorKind, HealthChecker, Instance, InstanceEdit, Kind, Metadata, MetadataEdit,
    NamespaceId, NamespaceInfo, Selector, ServiceSettings,
};

const NAMESPACE_CHARS_MAX: usize = 256;

/// How many times longer the metadata of an ephemeral instance may be. Enough for a provider of Dubbo with hundreds of methods. The
/// store of these instances counts a long one as several.
const LONG_METADATA_TIMES: usize = 16;

/// How many times longer the attachment of an instance may be than its metadata. It contains a dozen names and addresses.
const ATTACHMENT_TIMES: usize = 16;

/// The characters of keys and values together. Nacos does not count blank ones, but they need as much memory and disk as others.
fn length_of(metadata: &Metadata) -> usize {
    let texts = metadata.iter().flat_map(|(key, value)| [key, value]);
    texts.map(|text| text.chars().count()).sum()
}

fn check_length(chars: usize, chars_max: usize) -> Result<(), Error> {
    if chars > chars_max {
        return Err(Error::MetadataTooLong { chars, chars_max });
    }
    Ok(())
}

impl Config {
    /// Checks the metadata, the attachment and the lease times of an instance.
    pub(crate) fn check_instance(&self, instance: &Instance) -> Result<(), Error> {
        if let Some(attached) = &instance.attachment {
            check_length(attached.len(), self.metadata_chars_max.saturating_mul(ATTACHMENT_TIMES))?;
        }
        let times = if instance.kind == Kind::Ephemeral {
            LONG_METADATA_TIMES
        } else {
            1
        };
        check_length(
            length_of(&instance.metadata),
            self.metadata_chars_max.saturating_mul(times),
        )?;
        BeatTimings::from_metadata(&instance.metadata)?;
        Ok(())
    }

    pub(crate) fn check_metadata(&self, metadata: &Metadata) -> Result<(), Error> {
        check_length(length_of(metadata), self.metadata_chars_max)
    }

    /// Checks what an edit contains. It is stored in the Raft log, also if it only removes keys.
    pub(crate) fn check_edit(&self, edit: &InstanceEdit) -> Result<(), Error> {
        use MetadataEdit::{Merge, RemoveKeys, Replace};
        let Some(Replace(metadata) | Merge(metadata) | RemoveKeys(metadata)) = &edit.metadata else {
            return Ok(());
        };
        self.check_metadata(metadata)
    }

    /// Checks the metadata and the health checker of a cluster.
    pub(crate) fn check_cluster(&self, settings: &ClusterSettings) -> Result<(), Error> {
        if let HealthChecker::Http { path, headers, .. } = &settings.checker {
            check_length(path.chars().count() + headers.chars().count(), self.metadata_chars_max)?;
        }
        self.check_metadata(&settings.metadata)
    }

    /// Checks the metadata and the selector of a service.
    pub(crate) fn check_settings(&self, settings: &ServiceSettings) -> Result<(), Error> {
        self.check_metadata(&settings.metadata)?;
        if let Selector::Label { expression } = &settings.selector {
            check_length(expression.chars().count(), self.metadata_chars_max)?;
        }
        Ok(())
    }
}

/// Checks name and description of a namespace. The limits are Nacos's.
pub(crate) fn check_namespace(id: &NamespaceId, info: &NamespaceInfo) -> Result<(), Error> {
    if info.name.trim().is_empty() {
        return Err(Error::BadNamespace(
            ErrorKind::NameEmpty.with("the name of a namespace is missing"),
        ));
    }
    // Exports and commands use the id as the name, and a relaxed id can have some of these characters.
    let is_id = info.name == id.as_str();
    if !is_id && let Some(illegal) = info.name.chars().find(|c| "@#$%^&*".contains(*c) || c.is_control()) {
        let problem = format!("the name of a namespace must not contain {illegal:?}");
        return Err(Error::BadNamespace(ErrorKind::IllegalCharacter.with(problem)));
    }
    for (what, text) in [("name", &info.name), ("description", &info.description)] {
        if text.chars().count() > NAMESPACE_CHARS_MAX {
            let problem = format!("the {what} of a namespace has more than {NAMESPACE_CHARS_MAX} characters");
            return Err(Error::BadNamespace(ErrorKind::TooLong.with(problem)));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::instance;

    fn metadata(pairs: &[(&str, &str)]) -> Metadata {
        pairs.iter().map(|&(k, v)| (k.to_owned(), v.to_owned())).collect()
    }

    fn check_metadata(metadata: &Metadata) -> Result<(), Error> {
        Config::default().check_metadata(metadata)
    }

    fn check_instance(instance: &Instance) -> Result<(), Error> {
        Config::default().check_instance(instance)
    }

    #[test]
    fn metadata_may_have_1024_characters() {
        let just = metadata(&[("k", &"é".repeat(1_023)), ("blank", "")]);
        assert_eq!(
            check_metadata(&metadata(&[("k", &"é".repeat(1_023))])),
            Ok(()),
            "characters count, not bytes"
        );
        assert_eq!(
            check_metadata(&just),
            Err(Error::MetadataTooLong {
                chars: 1_029,
                chars_max: 1_024
            })
        );
    }

    #[test]
    fn a_provider_of_dubbo_with_300_methods_may_register() {
        let methods: Vec<_> = (0..300)
            .map(|n| format!("findOpenInvoicesOfCustomerBetweenDates{n}"))
            .collect();
        let mut provider = instance("10.0.0.1:80", Kind::Ephemeral);
        provider.metadata = metadata(&[("methods", &methods.join(",")), ("others", &"x".repeat(1_000))]);
        assert_eq!(check_instance(&provider), Ok(()));
        provider.metadata = metadata(&[("k", &"x".repeat(16_384))]);
        assert!(check_instance(&provider).is_err());
    }

    #[test]
    fn blank_text_counts_wherever_it_is_stored() {
        let blank = metadata(&[("", &" ".repeat(2_000))]);
        let too_long = Err(Error::MetadataTooLong {
            chars: 2_000,
            chars_max: 1_024,
        });
        assert_eq!(check_metadata(&blank), too_long);
        let edit = InstanceEdit {
            metadata: Some(MetadataEdit::RemoveKeys(blank)),
            ..InstanceEdit::default()
        };
        assert_eq!(Config::default().check_edit(&edit), too_long);
        let checker = HealthChecker::Http {
            path: "/".repeat(1_000),
            headers: " ".repeat(1_000),
            expected_code: 200,
        };
        let cluster = ClusterSettings {
            checker,
            ..ClusterSettings::default()
        };
        assert_eq!(Config::default().check_cluster(&cluster), too_long);
    }

    #[test]
    fn an_interval_above_its_timeouts_is_refused() {
        let mut asks = instance("10.0.0.1:80", Kind::Ephemeral);
        asks.metadata = metadata(&[("preserved.heart.beat.interval", "20000")]);
        assert_eq!(check_instance(&asks), Err(Error::Timings));
        asks.metadata = metadata(&[("preserved.heart.beat.interval", "20000x")]);
        assert_eq!(check_instance(&asks), Ok(()), "a value that is not a number is ignored");
    }
}
