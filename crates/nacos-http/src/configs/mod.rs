//! The configuration store over HTTP: `/v1/cs`, `/v2/cs`, `/v3/client/cs` and `/v3/admin/cs`.

mod endpoints;
mod parameters;
mod v1;
mod v2_v3;

pub(crate) use endpoints::apis;
