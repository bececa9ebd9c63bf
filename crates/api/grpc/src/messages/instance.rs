//! Handles the requests that register and deregister instances.

use super::failure::{Failure, HandlerResult, require_naming};
use crate::call::Call;
use muster_model::{Instance, Kind};
use muster_naming::Error;
use muster_wire::Refusal;
use muster_wire::grpc::{
    BatchInstanceRequest, InstanceAct, InstanceRequest, RequestError, attempted_registration, batch_instance_response,
    instance_response,
};
use std::collections::HashMap;

/// Passes on the result of a handler, and notes a refused registration for operators.
pub(super) fn noted(call: &Call<'_>, result: HandlerResult) -> HandlerResult {
    if let Some(reason) = result.as_ref().err().and_then(Failure::lasting_reason)
        && let Some(attempt) = attempted_registration(call.json)
    {
        call.naming.refusals().note(&call.context, attempt, &reason);
    }
    result
}

/// `InstanceRequest`. A connection has one ephemeral registration per service: a second one replaces it, and a deregistration
/// removes it, whatever address it names.
pub(super) fn ephemeral(call: &Call<'_>) -> HandlerResult {
    let request = InstanceRequest::decode(call.json, Kind::Ephemeral)?;
    call.record_service(&request.service);
    let response = instance_response(request.act.type_name());
    let (context, id) = (&call.context, call.connection.id);
    match request.act {
        InstanceAct::Register(instance) => {
            require_naming(call)?;
            call.naming.publish(context, id, &request.service, vec![*instance])?;
        }
        // Succeeds also if the service or the registration does not exist.
        InstanceAct::Deregister(named) => call.naming.withdraw(context, id, &request.service, &named)?,
    }
    Ok(response)
}

/// `BatchInstanceRequest`. The list replaces the registration. Clients deregister by sending the remaining list, which may be
/// empty.
pub(super) fn batch(call: &Call<'_>) -> HandlerResult {
    let mut request = BatchInstanceRequest::decode(call.json)?;
    call.record_service(&request.service);
    refuse_shared_addresses(&request.instances).map_err(RequestError::from)?;
    // The last instance of an address is listed. Every consumer speaks `dubbo`, and otherwise the main protocol, which is sent first.
    request.instances.reverse();
    request
        .instances
        .sort_by_key(|it| it.metadata.get("protocol").is_some_and(|name| name == "dubbo"));
    require_naming(call)?;
    call.naming
        .publish(&call.context, call.connection.id, &request.service, request.instances)?;
    Ok(batch_instance_response())
}

/// An address is the identity of an instance, so the service would lose one of two different instances at the same address.
fn refuse_shared_addresses(instances: &[Instance]) -> Result<(), Refusal> {
    let mut seen = HashMap::with_capacity(instances.len());
    for instance in instances {
        // Dubbo registers each protocol of one port. After a refusal, its client would repeat the batch for good, and register nothing.
        let is_of_dubbo = instance.metadata.get("dubbo").is_some();
        let conflicts = |other: &Instance| other.cluster != instance.cluster || (other != instance && !is_of_dubbo);
        if seen.insert(&instance.key, instance).is_some_and(conflicts) {
            let address = &instance.key;
            return Err(Refusal::Text(format!(
                "the batch has two different instances at {address}; a service has one for each address, also across its clusters"
            )));
        }
    }
    Ok(())
}

/// `PersistentInstanceRequest`. Replicated by Raft, and independent of the connection.
pub(super) async fn persistent(call: &Call<'_>) -> HandlerResult {
    let request = InstanceRequest::decode(call.json, Kind::Persistent)?;
    call.record_service(&request.service);
    let response = instance_response(request.act.type_name());
    let (context, service) = (&call.context, &request.service);
    match request.act {
        InstanceAct::Register(instance) => {
            call.naming.register(context, service, *instance).await?;
        }
        InstanceAct::Deregister(key) => match call.naming.deregister(context, service, &key, Kind::Persistent).await {
            Ok(_) | Err(Error::InstanceNotFound { .. } | Error::ServiceNotFound(_)) => {}
            Err(error) => return Err(Failure::from(error)),
        },
    }
    Ok(response)
}
