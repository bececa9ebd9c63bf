//! The named schemas of OAuth2.

use muster_http::schema::{count, list, object, said, text, truth};
use serde_json::Value;

pub(crate) fn all() -> Vec<(&'static str, Value)> {
    let times = |what: &str| said(count(), &format!("{what}, in seconds since the epoch"));
    vec![
        (
            "OAuthError",
            object([
                ("error", said(text(), "a code of RFC 6749, 7009 or 8707")),
                ("error_description", text()),
            ]),
        ),
        (
            "ActiveToken",
            object([
                ("active", truth()),
                ("token_type", text()),
                ("iss", text()),
                ("sub", text()),
                ("client_id", text()),
                ("aud", list(text())),
                ("scope", said(text(), "separated by spaces")),
                ("username?", said(text(), "the user who has logged in")),
                ("iat", times("when it was issued")),
                ("exp", times("its end")),
                ("jti", said(text(), "its id")),
            ]),
        ),
        (
            "CheckedToken",
            object([
                ("active", truth()),
                ("client_id", text()),
                ("user_name?", said(text(), "the user who has logged in")),
                (
                    "authorities",
                    said(list(text()), "the roles of the user, or else of the client"),
                ),
                ("aud", list(text())),
                ("scope", list(text())),
                ("exp", times("its end")),
                ("jti", said(text(), "its id")),
            ]),
        ),
        (
            "TokenHolder",
            object([
                ("sub", said(text(), "the user who has logged in, or else the client")),
                ("name", text()),
                ("client_id", text()),
                ("scope", text()),
                (
                    "authorities",
                    said(list(text()), "the roles of the user, or else of the client"),
                ),
            ]),
        ),
        (
            "PublicKey",
            object([
                ("kty", text()),
                ("crv", text()),
                ("x", text()),
                ("y", text()),
                ("kid", text()),
                ("use", text()),
                ("alg", text()),
            ]),
        ),
        (
            "AuthorizationServer",
            object([
                ("issuer", text()),
                ("authorization_endpoint", text()),
                ("token_endpoint", text()),
                ("introspection_endpoint", text()),
                ("revocation_endpoint", text()),
                ("userinfo_endpoint", text()),
                ("jwks_uri", text()),
                ("response_types_supported", list(text())),
                ("code_challenge_methods_supported", list(text())),
                ("authorization_response_iss_parameter_supported", truth()),
                ("grant_types_supported", list(text())),
                ("scopes_supported", list(text())),
                ("token_endpoint_auth_methods_supported", list(text())),
                ("introspection_endpoint_auth_methods_supported", list(text())),
                ("revocation_endpoint_auth_methods_supported", list(text())),
                ("token_endpoint_auth_signing_alg_values_supported?", list(text())),
                (
                    "introspection_endpoint_auth_signing_alg_values_supported?",
                    list(text()),
                ),
                ("revocation_endpoint_auth_signing_alg_values_supported?", list(text())),
            ]),
        ),
    ]
}
