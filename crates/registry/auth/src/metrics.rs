//! Metrics of access control.

use muster_runtime::metric;
use prometheus::{IntCounterVec, IntGauge, register_int_counter_vec, register_int_gauge};

metric!(pub(crate) EVENTS: IntCounterVec = register_int_counter_vec!(
    "muster_auth_events_total",
    "Events that `muster audit` lists, by outcome.",
    &["outcome"]
));
metric!(pub(crate) UNSAFE_KEY: IntGauge = register_int_gauge!(
    "muster_auth_unsafe_key_accepted",
    "1 while the node accepts tokens with the key in `access.unsafe_token_secret_file`."
));
metric!(pub(crate) LOGINS: IntCounterVec = register_int_counter_vec!(
    "muster_auth_passwords_total",
    "Received passwords of users, and secrets and signatures of OAuth2 clients, by result: known (a password that was right before), right, wrong, limited (refused after too many wrong ones), busy (too many passwords wait, or the LDAP directory does not answer).",
    &["result"]
));
metric!(pub(crate) LDAP_CHECK_FAILED: IntGauge = register_int_gauge!(
    "muster_auth_ldap_check_failed",
    "1 if the last periodic check of the people of the LDAP directory has failed."
));

/// Registers all metrics, so that they are exported as 0 from the start.
pub(crate) fn init() {
    LDAP_CHECK_FAILED.add(0);
    for outcome in ["done", "refused", "observed", "failed"] {
        EVENTS.with_label_values(&[outcome]);
    }
    UNSAFE_KEY.add(0);
    for result in ["known", "right", "wrong", "limited", "busy"] {
        LOGINS.with_label_values(&[result]);
    }
}
