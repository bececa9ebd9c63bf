//! Parameters of the endpoints of access control.

use muster_wire::Parameter;

pub(super) const USERNAME: Parameter = Parameter::text("username", "name of the user").required();
pub(super) const USERNAME_ASKED: Parameter = Parameter::text("username", "name of the user; all if absent");
pub(super) const NAME_FRAGMENT: Parameter = Parameter::text("username", "part of the name").required();
pub(super) const PASSWORD: Parameter = Parameter::text("password", "password of the user").required();
pub(super) const PERSON: Parameter =
    Parameter::flag("person", "whether the audit records this login of a person").or("false");
pub(super) const NEW_PASSWORD: Parameter = Parameter::text("newPassword", "the new password").required();
pub(super) const END_LOGINS: Parameter = Parameter::flag(
    "endLogins",
    "whether all logins of the user end even if the password stays the same",
)
.or("false");
pub(super) const OLD_PASSWORD: Parameter = Parameter::text("oldPassword", "the password until now").required();
pub(super) const FIRST_PASSWORD: Parameter = Parameter::text("password", "its password; a random one if absent");
pub(super) const BOOTSTRAP_TOKEN: Parameter = Parameter::text(
    "bootstrapToken",
    "content of the file bootstrap-token in the data folder of the node",
);
pub(super) const ROLE: Parameter = Parameter::text("role", "name of the role").required();
pub(super) const ROLE_ASKED: Parameter = Parameter::text("role", "name of the role; all if absent");
pub(super) const RESOURCE: Parameter = Parameter::text(
    "resource",
    "namespace:group:naming/service, where * stands for any text, or cluster",
)
.required();
pub(super) const ACTION: Parameter = Parameter::text("action", "r, w or rw").required();
pub(super) const SEARCH: Parameter = Parameter::text(
    "search",
    "accurate: the whole name; blur: parts of the name between stars",
)
.or("accurate");
