//! The beat of an ephemeral instance, as HTTP clients send it.

use super::instance::cluster;
use super::service::{ServiceParam, service};
use crate::json::{Scalar, TextPairs};
use crate::names::{parse_cluster, parse_host};
use crate::{Form, Refusal};
use muster_model::{Instance, InstanceKey, Kind, ServiceKey, Weight};

/// A beat. `service` comes from the request; the service inside the beat's JSON is ignored.
#[derive(Clone, Debug, PartialEq)]
pub struct BeatForm {
    pub service: ServiceKey,
    /// The address. Old clients send light beats without one when they have lost their instance.
    pub key: Option<InstanceKey>,
    /// The whole instance. `None` for a light beat, which only has the address.
    pub instance: Option<Box<Instance>>,
}

#[derive(serde::Deserialize, Default)]
#[serde(default, bound(deserialize = "'de: 'a"))]
struct BeatJson<'a> {
    ip: Scalar<'a>,
    port: Scalar<'a>,
    cluster: Scalar<'a>,
    weight: Scalar<'a>,
    metadata: TextPairs,
    ephemeral: Scalar<'a>,
}

fn parse_port(text: &str) -> Result<u16, Refusal> {
    let number: i32 = text.parse().map_err(|_| Refusal::NotANumber(text.to_owned()))?;
    u16::try_from(number).map_err(|_| Refusal::Port)
}

fn full_beat(form: &Form<'_>, text: &str) -> Result<Instance, Refusal> {
    let beat: BeatJson<'_> = serde_json::from_str(text).map_err(|error| Refusal::Beat(error.to_string()))?;
    let host = parse_host(&beat.ip.nonblank().ok_or(Refusal::Required("ip"))?)?;
    let port = parse_port(beat.port.nonblank().as_deref().unwrap_or("0"))?;
    let ephemeral = beat
        .ephemeral
        .nonblank()
        .is_none_or(|text| text.eq_ignore_ascii_case("true"));
    let kind = if ephemeral { Kind::Ephemeral } else { Kind::Persistent };
    let mut instance = Instance::new(InstanceKey::new(host, port), kind);
    instance.cluster = match beat.cluster.nonblank() {
        Some(text) => parse_cluster(&text)?,
        None => cluster(form)?,
    };
    // Without a weight it is 0, as in Nacos: the instance is listed, but clients do not choose it.
    let weight = beat.weight.number()?.unwrap_or(0.0);
    instance.weight = Weight::new(weight).map_err(|_| Refusal::Weight)?;
    instance.metadata = beat.metadata.0.into_iter().collect();
    Ok(instance)
}

/// Reads a beat. If `beat` is present, it is a full beat and contains the address. Otherwise `ip` and `port` do.
///
/// # Errors
/// [`Refusal`]. Its status is 500 if `beat` is not JSON.
pub fn beat(form: &Form<'_>) -> Result<BeatForm, Refusal> {
    beat_of(service(form, ServiceParam::Required)?, form)
}

/// As [`beat`], for a service that has already been read.
///
/// # Errors
/// As [`beat`].
pub fn beat_of(service: ServiceKey, form: &Form<'_>) -> Result<BeatForm, Refusal> {
    if let Some(text) = form.optional("beat") {
        let instance = full_beat(form, text)?;
        return Ok(BeatForm {
            service,
            key: Some(instance.key.clone()),
            instance: Some(Box::new(instance)),
        });
    }
    let host = form.optional("ip").map(parse_host).transpose()?;
    let port = parse_port(form.optional("port").unwrap_or("0"))?;
    Ok(BeatForm {
        service,
        key: host.map(|host| InstanceKey::new(host, port)),
        instance: None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(query: &str, body: &str) -> Result<BeatForm, Refusal> {
        beat(&Form::parse(query.as_bytes(), body.as_bytes()))
    }

    #[test]
    fn a_light_beat_names_its_instance_by_address() {
        let beat = read("serviceName=G%40%40svc&clusterName=c&ip=10.0.0.1&port=80", "").unwrap();
        assert_eq!(beat.key.unwrap().to_string(), "10.0.0.1:80");
        assert_eq!(beat.instance, None);
        assert_eq!(read("serviceName=svc", "").unwrap().key, None);
    }

    #[test]
    fn a_full_beat_may_come_in_the_query_or_in_the_body() {
        let json = r#"{"ip":"10.0.0.1","port":80,"weight":2.0,"cluster":"c1","metadata":{"a":"b","n":1},"scheduled":false,"period":5000,"stopped":false}"#;
        for beat in [
            read(&format!("serviceName=svc&beat={json}"), "").unwrap(),
            read("serviceName=svc&ip=9.9.9.9&port=1", &format!("beat={json}")).unwrap(),
        ] {
            let instance = beat.instance.unwrap();
            assert_eq!(instance.key.to_string(), "10.0.0.1:80");
            assert_eq!(instance.weight.get(), 2.0);
            assert_eq!(instance.cluster.as_str(), "c1");
            assert_eq!(instance.metadata.get("n"), Some("1"));
            assert_eq!(instance.kind, Kind::Ephemeral);
        }
    }

    #[test]
    fn the_service_of_the_request_overrides_the_one_in_the_beat() {
        let beat = read(
            r#"serviceName=G1%40%40svc&beat={"ip":"h","port":1,"serviceName":"other"}"#,
            "",
        )
        .unwrap();
        assert_eq!(beat.service.to_string(), "public/G1/svc");
    }

    #[test]
    fn a_full_beat_without_weight_has_weight_zero() {
        let beat = read(r#"serviceName=svc&beat={"ip":"h","port":1}"#, "").unwrap();
        assert_eq!(beat.instance.unwrap().weight.get(), 0.0);
    }

    #[test]
    fn malformed_beats_are_refused() {
        let broken = read("serviceName=svc&beat={", "").unwrap_err();
        assert_eq!(broken.status(), 500);
        assert!(broken.to_string().starts_with("caused: "), "{broken}");
        for (query, text) in [
            ("serviceName=svc&beat={}", "Param 'ip' is required."),
            ("serviceName=svc&ip=h&port=x", "For input string: \"x\""),
            (
                r#"serviceName=svc&beat={"ip":"h","port":70000}"#,
                "Param 'port' is illegal, the value should be between 0 and 65535.",
            ),
        ] {
            let refusal = read(query, "").unwrap_err();
            assert_eq!((refusal.status(), refusal.to_string().as_str()), (400, text), "{query}");
        }
    }
}
