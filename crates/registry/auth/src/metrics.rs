//! Metrics of access control.

use muster_runtime::metric;
use prometheus::{
    IntCounter, IntCounterVec, IntGauge, IntGaugeVec, register_int_counter, register_int_counter_vec,
    register_int_gauge, register_int_gauge_vec,
};

metric!(pub(crate) EVENTS: IntCounterVec = register_int_counter_vec!(
    "muster_auth_events_total",
    "Events that `muster audit` lists, by outcome.",
    &["outcome"]
));
metric!(pub(crate) AUDIT_DROPPED: IntCounter = register_int_counter!(
    "muster_auth_audit_dropped_lines_total",
    "Lines that are missing in `access.audit_file`, because the file was too slow or writing failed."
));
metric!(pub(crate) UNSAFE_KEY: IntGauge = register_int_gauge!(
    "muster_auth_unsafe_key_accepted",
    "1 while the node accepts tokens with the key in `access.unsafe_token_secret_file`."
));
metric!(pub(crate) UNSAFE_KEY_END: IntGauge = register_int_gauge!(
    "muster_auth_unsafe_key_end_timestamp_seconds",
    "When the key in `access.unsafe_token_secret_file` stops working. 0 until the link with Nacos has ended."
));
metric!(pub(crate) UNSAFE_KEY_MISSED: IntGauge = register_int_gauge!(
    "muster_auth_unsafe_key_missed_timestamp_seconds",
    "When a client last sent a token with Nacos's default key during a migration, and the node lacked that key. 0 if none has."
));
metric!(pub(crate) LOGINS: IntCounterVec = register_int_counter_vec!(
    "muster_auth_passwords_total",
    "Received passwords of users, and secrets and signatures of OAuth2 clients, by result: known (a password that was right before), right, wrong, limited (refused after too many wrong ones), busy (too many passwords wait, or the LDAP directory does not answer).",
    &["result"]
));
metric!(pub(crate) CLIENTS: IntGaugeVec = register_int_gauge_vec!(
    "muster_auth_clients",
    "Running clients of this node whose login is not current, by login: old (it has a password that was kept), ended (it is refused and gets no pushes).",
    &["login"]
));
metric!(pub(crate) OLD_LOGINS_END: IntGauge = register_int_gauge!(
    "muster_auth_old_logins_end_timestamp_seconds",
    "When the first old login of a running client of this node ends. 0 if no client has one."
));
metric!(pub(crate) LDAP_CHECK_FAILED: IntGauge = register_int_gauge!(
    "muster_auth_ldap_check_failed",
    "1 if the last periodic check of the people of the LDAP directory has failed."
));

/// Registers all metrics, so that they are exported as 0 from the start.
pub(crate) fn init() {
    AUDIT_DROPPED.inc_by(0);
    LDAP_CHECK_FAILED.add(0);
    OLD_LOGINS_END.add(0);
    for login in ["old", "ended"] {
        CLIENTS.with_label_values(&[login]);
    }
    for outcome in ["done", "refused", "observed", "failed"] {
        EVENTS.with_label_values(&[outcome]);
    }
    UNSAFE_KEY.add(0);
    UNSAFE_KEY_END.add(0);
    UNSAFE_KEY_MISSED.add(0);
    for result in ["known", "right", "wrong", "limited", "busy"] {
        LOGINS.with_label_values(&[result]);
    }
}
