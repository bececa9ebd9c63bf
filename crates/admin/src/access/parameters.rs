//! The parameters of the endpoints of access control.

use muster_wire::Parameter;

pub(super) const COUNT: Parameter = Parameter::integer("count", "the most events").or("100");
pub(super) const OUTCOME: Parameter = Parameter::text(
    "outcome",
    "only events with this end: done, refused, observed or failed",
);
pub(super) const CLIENT_ID: Parameter =
    Parameter::text("client_id", "id of the OAuth2 client: letters, digits and . _ ~ -").required();
pub(super) const ROLES: Parameter = Parameter::text("roles", "names of roles, separated by commas");
pub(super) const SCOPE: Parameter = Parameter::text(
    "scope",
    "what its tokens can be limited to, separated by spaces: read, write, admin, trust, and words of other servers",
);
pub(super) const AUDIENCE: Parameter = Parameter::text(
    "audience",
    "the servers that its tokens are for, separated by spaces; muster is this cluster",
);
pub(super) const TOKEN_SECONDS: Parameter = Parameter::integer("token_seconds", "how long its tokens are valid");
pub(super) const GRANT_TYPE_LIST: Parameter = Parameter::text(
    "grant_types",
    "how it may get tokens, separated by spaces: client_credentials, authorization_code, refresh_token",
);
pub(super) const REDIRECT_URIS: Parameter = Parameter::text(
    "redirect_uris",
    "the addresses that users go back to after they have logged in, separated by spaces",
);
pub(super) const PUBLIC_CLIENT: Parameter =
    Parameter::flag("public", "whether it has no secret, because others could read it").or("false");
pub(super) const OPAQUE: Parameter = Parameter::flag(
    "opaque",
    "whether its access tokens are stored, and not JSON Web Tokens",
);
pub(super) const REFRESH_SECONDS: Parameter =
    Parameter::integer("refresh_seconds", "how long its refresh tokens are valid");
pub(super) const ROTATES_REFRESH: Parameter = Parameter::flag(
    "rotates_refresh",
    "whether each refresh token can be used once, as those of public clients",
);
pub(super) const KEYS: Parameter = Parameter::json(
    "jwks",
    "its public keys, as a JSON Web Key Set; a new client with keys has no secret",
);
pub(super) const ENDS_OTHERS: Parameter = Parameter::flag(
    "ends_others",
    "whether all other secrets and all tokens of the client end",
)
.or("false");
pub(super) const ENDS_OTHER_KEYS: Parameter = Parameter::flag(
    "ends_others",
    "whether all other keys end now, with all tokens that they have signed",
)
.or("false");
pub(super) const IMPORTED_USERS: Parameter = Parameter::json(
    "users",
    "a list of objects with username, password_hash (bcrypt or argon2id) and roles",
)
.required();
