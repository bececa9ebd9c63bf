//! Nacos's texts for errors of the naming service, which HTTP and gRPC clients get.

use crate::{Refusal, grouped_name};
use muster_model::{Kind, RefusedName, ServiceKey};

/// The beat times of an instance do not fit together.
pub const BAD_BEAT_TIMES: &str =
    "Instance 'heart beat interval' must less than 'heart beat timeout' and 'ip delete timeout'.";

/// The service has instances of the other kind.
pub fn kind_mismatch(service: &ServiceKey, found: Kind, asked: Kind) -> String {
    let service = grouped_name(service);
    format!("Current service {service} is {found} service, can't register {asked} instance.")
}

pub fn metadata_too_long(chars_max: usize) -> Refusal {
    Refusal::TooLong {
        name: "Metadata",
        chars_max,
    }
}

/// Nacos's text, and what an operator can do.
pub fn refused_name(refused: &RefusedName) -> String {
    format!("{} ({})", Refusal::from(refused.why.clone()), RefusedName::REMEDY)
}
