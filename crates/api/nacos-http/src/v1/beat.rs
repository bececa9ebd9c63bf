//! `PUT /v1/ns/instance/beat`.

use crate::state::Call;
use muster_http::cut_off::Dispensable;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::ServiceKey;
use muster_naming::{Beat, BeatAnswer};
use muster_wire::v1;
use std::time::Duration;

/// The lease was renewed, or the instance was registered from the beat.
const RENEWED: u16 = 10_200;
/// The instance is unknown and the client has to register it again. This code is sent with status 200: after another status a
/// Java client would try every server.
const UNKNOWN: u16 = 20_404;

/// Renews the lease of an instance. A full beat brings the instance, a light one only names it.
pub(crate) fn beat(call: &Call<'_>) -> Result<Reply, Failure> {
    renew(call, v1::beat(&call.form)?)
}

/// Renews the lease for a beat that is already parsed.
pub(crate) fn renew(call: &Call<'_>, form: v1::BeatForm) -> Result<Reply, Failure> {
    let switches = call.naming.switches();
    let answer = |code, interval: Duration| {
        Reply::json(&v1::BeatAnswer {
            client_beat_interval: interval.as_millis() as u64,
            code,
            light_beat_enabled: switches.light_beat,
        })
    };
    let beat = match (form.instance, form.key) {
        (Some(instance), _) => Beat::Full(instance),
        (None, Some(key)) => Beat::Light(key),
        (None, None) => return Ok(answer(UNKNOWN, switches.client_beat_interval)),
    };
    Ok(match call.naming.beat(&call.context, &form.service, beat)? {
        BeatAnswer::Renewed { interval } => send_on(call, &form.service).unwrap_or_else(|| answer(RENEWED, interval)),
        BeatAnswer::Unknown { interval } => answer(UNKNOWN, interval),
    })
}

/// Returns the reply that makes the client repeat the beat at another node, if the majority may not learn of it.
fn send_on(call: &Call<'_>, service: &ServiceKey) -> Option<Reply> {
    if !call.sends_beats_on() || !call.library().retries_in_background {
        return None;
    }
    let instance = ["ip", "port", "clusterName", "beat"].map(|name| call.form.verbatim(name));
    call.send_on(Dispensable::Beat, call.library(), (service, instance))
}
