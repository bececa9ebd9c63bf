//! The actions that the audit records.

use std::fmt;

macro_rules! actions {
    ($($action:ident $name:literal)*) => {
        /// What a caller did or tried. Audit files store its name, so a released name never changes.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum AuditAction {
            $($action,)*
        }

        impl AuditAction {
            pub const ALL: &[Self] = &[$(Self::$action),*];

            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$action => $name,)*
                }
            }

            /// Returns `None` for what else an event can name: a missing permission, or the request of a foreign web page.
            pub fn parse(name: &str) -> Option<Self> {
                match name {
                    $($name => Some(Self::$action),)*
                    _ => None,
                }
            }
        }
    };
}

actions! {
    LogIn "log in"
    LogOut "log out"
    EndLogins "end logins"
    CreateFirstAdministrator "create first administrator"
    RecoverAdministrator "recover administrator"
    ManageAccounts "manage accounts"
    ListUsers "list users"
    CreateUser "create user"
    ImportUsers "import users"
    DeleteUser "delete user"
    SetPassword "set password"
    AddRole "add role"
    RemoveRole "remove role"
    ChangeRoles "change roles"
    ListPermissions "list permissions"
    AddPermission "add permission"
    RemovePermission "remove permission"
    ChangePermissions "change permissions"
    ListEvents "list events"
    ListClients "list clients"
    CreateClient "create client"
    ChangeClient "change client"
    ChangeClientAndSecret "change client and secret"
    DeleteClient "delete client"
    AllowClient "allow client"
    AddSecret "add secret"
    ReplaceSecret "replace secret"
    ListAuthorizations "list authorizations"
    RevokeToken "revoke token"
    UseCopiedToken "use copied token"
    RotateKey "rotate key"
    ReplaceKey "replace key"
    RegisterInstance "register instance"
    DeregisterInstance "deregister instance"
    ChangeInstance "change instance"
    CreateService "create service"
    ChangeService "change service"
    DeleteService "delete service"
    ChangeHealthCheck "change health check"
    CreateNamespace "create namespace"
    ChangeNamespace "change namespace"
    DeleteNamespace "delete namespace"
    PublishConfiguration "publish configuration"
    RemoveConfiguration "remove configuration"
    ImportConfiguration "import configuration"
    RollBackConfiguration "roll back configuration"
    PublishGrayConfiguration "publish gray configuration"
    ChangeGrayRule "change gray rule"
    PromoteGrayConfiguration "promote gray configuration"
    EndGrayConfiguration "end gray configuration"
    ProtectConfigurations "protect configurations"
    UnprotectConfigurations "unprotect configurations"
    ProposeChange "propose change"
    ApproveProposal "approve proposal"
    RejectProposal "reject proposal"
    WithdrawProposal "withdraw proposal"
    SetSwitch "set switch"
    SetLogLevel "set log level"
    FinishUpgrade "finish upgrade"
    AddMember "add member"
    RemoveMember "remove member"
    TransferLeader "transfer leader"
    GiveUpWrites "give up writes"
    BalanceConnections "balance connections"
    KeepConnections "keep connections"
    MoveConnection "move connection"
    SaveSnapshot "save snapshot"
    RestoreSnapshot "restore snapshot"
    DismissRestore "dismiss restore"
    PlanMigration "plan migration"
    StartMigration "start migration"
    ChangeLoginOfMigration "change login of migration"
    ShowDifference "show difference"
    ResolveDifferences "resolve differences"
    ResolveAccounts "resolve accounts"
    MoveClients "move clients"
    FinishMigration "finish migration"
    AddSite "add site"
    RemoveSite "remove site"
    FollowSite "follow site"
    UnfollowSite "unfollow site"
    ForgetReader "forget reader"
}

impl fmt::Display for AuditAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
