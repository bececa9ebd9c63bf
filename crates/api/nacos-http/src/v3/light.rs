//! `/v3/client/ns/instance`: for clients without a full SDK.

use crate::parameters::{HEALTHY_ONLY, HEART_BEAT};
use crate::result;
use crate::state::Call;
use crate::v1::instance;
use crate::v1::list::{hosts, polled};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_naming::{Beat, BeatAnswer};
use muster_wire::{ListFilter, check_cluster_filter, v2};

/// Registers an instance, or renews its lease with `heartBeat=true`. If the instance is then unknown, the client has to register
/// it again, which it is told with status 200.
pub(crate) async fn register(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = call.instance_form();
    if !HEART_BEAT.truth(&call.form)?.unwrap_or(false) {
        // A node that is behind takes only beats.
        if form.is_ok() {
            call.server.check_current()?;
        }
        instance::add(call, form).await?;
        return Ok(result::ok());
    }
    let form = form?;
    let beat = Beat::Light(form.instance.key);
    match call.naming.beat(&call.context, &form.service, beat)? {
        BeatAnswer::Renewed { .. } => Ok(result::ok()),
        BeatAnswer::Unknown { .. } => Ok(result::instance_not_found()),
    }
}

/// Lists the enabled instances, healthy or not. If a service with settings reaches its protection threshold, all are shown as healthy.
pub(crate) fn list(call: &Call<'_>) -> Result<Reply, Failure> {
    let service = v2::service(&call.form)?;
    let clusters = v2::CLUSTERS.read(&call.form)?.unwrap_or("");
    check_cluster_filter(clusters)?;
    HEALTHY_ONLY.truth(&call.form)?;
    let filter = ListFilter {
        clusters,
        healthy_only: false,
        cache_ms: 0,
        bare_names: false,
    };
    let hosts = hosts(&*polled(call, &service, clusters)?, &filter);
    Ok(result::success_rendered(&hosts))
}
