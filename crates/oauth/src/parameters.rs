//! Parameters of the endpoints of OAuth2.

use muster_wire::{Form, Parameter};

pub(crate) const GRANT_TYPE: Parameter = Parameter::text(
    "grant_type",
    "client_credentials, authorization_code, refresh_token, or password if it is allowed",
)
.required();
pub(crate) const CODE: Parameter = Parameter::text("code", "the code that the user has brought");
pub(crate) const CODE_VERIFIER: Parameter =
    Parameter::text("code_verifier", "the secret whose SHA-256 was sent as code_challenge");
pub(crate) const REFRESH: Parameter = Parameter::text("refresh_token", "the refresh token of the user");
/// In the request for a token.
pub(crate) const REDIRECT_URI: Parameter = Parameter::text("redirect_uri", "the address that the code was sent to");
pub(crate) const SCOPE: Parameter = Parameter::text(
    "scope",
    "what the token is limited to, separated by spaces; all scopes of the client if absent",
);
pub(crate) const RESOURCE: Parameter = Parameter::text(
    "resource",
    "a server that the token is for, which can be repeated; all audiences of the client if absent",
);

/// Reads [`RESOURCE`].
pub(crate) fn audiences<'f>(form: &'f Form<'_>) -> Vec<&'f str> {
    form.all(RESOURCE.name).filter(|name| !name.is_empty()).collect()
}

pub(crate) const CLIENT_ID: Parameter = Parameter::text("client_id", "id of the client, unless it uses HTTP Basic");
pub(crate) const CLIENT_SECRET: Parameter =
    Parameter::text("client_secret", "secret of the client, unless it uses HTTP Basic");
pub(crate) const ASSERTION: Parameter = Parameter::text(
    "client_assertion",
    "what a client with keys has signed instead of sending a secret (RFC 7523)",
);
pub(crate) const ASSERTION_TYPE: Parameter = Parameter::text(
    "client_assertion_type",
    "must be urn:ietf:params:oauth:client-assertion-type:jwt-bearer, if there is a client_assertion",
);
pub(crate) const TOKEN: Parameter = Parameter::text("token", "an access token").required();
pub(crate) const TOKEN_TYPE_HINT: Parameter = Parameter::text("token_type_hint", "not needed");

pub(crate) const ASKING_CLIENT: Parameter = Parameter::text("client_id", "id of the client").required();
pub(crate) const RETURN_TO: Parameter = Parameter::text(
    "redirect_uri",
    "where the user goes afterwards: an address that the client has registered",
)
.required();
pub(crate) const RESPONSE_TYPE: Parameter = Parameter::text("response_type", "must be code");
pub(crate) const STATE: Parameter = Parameter::text("state", "any text, which is sent back to the client");
pub(crate) const CODE_CHALLENGE: Parameter = Parameter::text(
    "code_challenge",
    "the SHA-256 of a secret that only the client has, in base64 (RFC 7636)",
);
pub(crate) const CODE_CHALLENGE_METHOD: Parameter = Parameter::text("code_challenge_method", "must be S256");
/// What a client asks a user for. The login page sends these parameters back unchanged.
pub(crate) const OF_A_LOGIN: &[Parameter] = &[
    ASKING_CLIENT,
    RETURN_TO,
    RESPONSE_TYPE,
    SCOPE,
    RESOURCE,
    STATE,
    CODE_CHALLENGE,
    CODE_CHALLENGE_METHOD,
];
pub(crate) const USERNAME: Parameter = Parameter::text("username", "name of the user");
pub(crate) const USER_PASSWORD: Parameter = Parameter::text("password", "password of the user");
pub(crate) const DENY: &str = "deny";
pub(crate) const DECISION: Parameter = Parameter::text("decision", "deny, or anything else to allow it");
