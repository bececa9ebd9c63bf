//! All APIs of the server.

use crate::api::Api;
use crate::{admin, auth, configs, console, eureka, oauth, v1, v2, v3, zipkin};

pub(crate) fn all(has_collector: bool) -> Vec<Api> {
    [
        v1::apis(),
        v2::apis(),
        v3::apis(),
        auth::apis(),
        configs::apis(),
        admin::apis(),
        oauth::apis(),
        vec![console::api(), eureka::api(), zipkin::api(has_collector)],
    ]
    .concat()
}
