//! The kinds of errors. Code decides by the kind, and only people read the message.

macro_rules! kinds {
    (with_code { $($kind:ident $code:literal $meaning:literal)* } without_code { $($other:ident)* }) => {
        /// What has gone wrong, whatever the words of the message are.
        ///
        /// Each version can add kinds. The enum is exhaustive only so that the console must translate all of them.
        #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
        pub enum ErrorKind {
            $(#[doc = $meaning] $kind,)*
            $($other,)*
        }

        impl ErrorKind {
            /// The codes of the admin API, each with its meaning. A released code never changes.
            pub const CODES: &[(&str, &str)] = &[$(($code, $meaning)),*];

            /// Returns `None` for a kind with which no call of the admin API fails.
            pub fn code(self) -> Option<&'static str> {
                match self {
                    $(Self::$kind => Some($code),)*
                    $(Self::$other)|* => None,
                }
            }

            /// Returns `None` for a code of a later version.
            pub fn from_code(code: &str) -> Option<Self> {
                match code {
                    $($code => Some(Self::$kind),)*
                    _ => None,
                }
            }
        }
    };
}

kinds! {
    with_code {
        // Any request
        Invalid "invalid" "A value is not valid."
        Required "required" "A required value is missing."
        Empty "empty" "A file or a content is empty."
        TooLong "too_long" "A value is too long."
        TooLarge "too_large" "A content or a request is too large."
        TooManyValues "too_many_values" "A list has too many values."
        IllegalCharacter "illegal_character" "A value has a character that is not allowed."
        NotANumber "not_a_number" "A value is not a number."
        NotABoolean "not_a_boolean" "A value is not `true` or `false`."
        NameEmpty "name_empty" "A name is empty."
        NameTooLong "name_too_long" "A name is too long."
        NotFound "not_found" "The path, or the thing that the request names, does not exist."
        AlreadyExists "already_exists" "The name is in use."
        Conflict "conflict" "The present state does not allow the request."
        NotOffered "not_offered" "muster does not have this call or method."
        Busy "busy" "Too many requests run or wait. Try again later."
        TransfersBusy "transfers_busy" "Too many imports, exports, searches or comparisons run."
        NoRequestMemory "no_request_memory" "The node has no memory for another long request."
        LimitReached "limit_reached" "A limit of the node or the cluster is reached."
        NodeFull "node_full" "The node has no room for more instances or services."
        NotReady "not_ready" "The node does not serve now."
        NoAnswer "no_answer" "Another member does not answer."
        NoLeader "no_leader" "The cluster has no leader."
        OutcomeUnknown "outcome_unknown" "The change may have been made."
        DiskFull "disk_full" "A member has too little disk space."
        UpgradeNeeded "upgrade_needed" "The write needs a newer version on all members."
        Internal "internal" "The node has failed to do it."
        // Logins and permissions
        LoginRequired "login_required" "The request needs a login."
        WrongPassword "wrong_password" "The user is unknown, or the password is wrong."
        TokenInvalid "token_invalid" "The token is invalid or revoked."
        TokenExpired "token_expired" "The token has expired."
        ExternalTokenRefused "external_token_refused" "The token of another issuer is refused."
        TooManyLogins "too_many_logins" "Too many logins have failed. Try again later."
        NoRole "no_role" "The user has no role."
        LdapUnavailable "ldap_unavailable" "The LDAP directory cannot check passwords."
        NoPermission "no_permission" "The caller lacks a permission."
        AdminOnly "admin_only" "Only administrators may do this."
        LastAdmin "last_admin" "The change would leave no administrator."
        PasswordLength "password_length" "A password or secret is empty or too long."
        ForeignOrigin "foreign_origin" "Web pages of this origin may not send the request."
        // Services
        ServiceNotEmpty "service_not_empty" "The service still has instances."
        InstanceIsCopy "instance_is_copy" "The instance is a copy from Nacos or another site."
        TooManyInstances "too_many_instances" "The request selects too many instances."
        NotSafeToStop "not_safe_to_stop" "The drained instances are disabled, but still in use."
        InvalidHealthCheck "invalid_health_check" "The settings of a health check are not valid."
        InvalidSwitch "invalid_switch" "A switch is unknown, or its value is not valid."
        // Configurations
        ConfigChanged "config_changed" "Somebody else has changed the configuration."
        ConfigReadOnly "config_read_only" "The home of the configuration is another site."
        ConfigEncrypted "config_encrypted" "Plain text would replace an encrypted content."
        HistoryExceeded "history_exceeded" "The history cannot keep all that the change replaces."
        SyntaxError "syntax_error" "The content has a syntax error, or seems to be meant for another configuration."
        PastedMask "pasted_mask" "The content has the stars of a mask in place of a secret."
        ReachesNobody "reaches_nobody" "A gray release would hide the new content from all clients, or is still trying it."
        OtherNamespace "other_namespace" "An import would replace configurations outside the named namespace."
        EntriesUnreadable "entries_unreadable" "The source of an import has configurations that cannot be read."
        OverrulesOthers "overrules_others" "The write would replace the gray release of somebody else, or bring back what they have taken back."
        VersionNeeded "version_needed" "The last change has gone back itself, or has changed no content, so a rollback needs the number of a version."
        InvalidNote "invalid_note" "The note is too long, or has several lines."
        InvalidDataKey "invalid_data_key" "The encrypted data key is not valid."
        DotsAsName "dots_as_name" "The group or id is `.` or `..`."
        MergeConflict "merge_conflict" "The main content and the gray version have conflicting changes."
        MergeBaseUnknown "merge_base_unknown" "The history lacks the content that the gray version began with."
        MergeEncrypted "merge_encrypted" "Encrypted contents cannot be merged."
        MergeTooLong "merge_too_long" "A content has too many lines to be merged."
        MergeInvalid "merge_invalid" "The merged content is not valid."
        // Protections and proposals
        ConfigProtected "config_protected" "The configuration is protected, so the change needs a proposal or an emergency."
        ProtectionNeedsAdmin "protection_needs_admin" "Only an administrator changes protections or declares an emergency."
        ProtectionNeedsLogins "protection_needs_logins" "A protection needs access control in the mode `enforced`."
        ProtectionRoleUnused "protection_role_unused" "Nobody has a role that the protection names."
        EmergencyWithoutNote "emergency_without_note" "An emergency needs a note."
        OwnProposal "own_proposal" "Nobody approves their own proposal."
        ProposalWithoutAuthor "proposal_without_author" "The proposal was made without a login, so nobody can approve it."
        NotReviewer "not_reviewer" "The caller lacks the role of the reviewers."
        NotAuthor "not_author" "Only its author withdraws a proposal."
        ProposalOutdated "proposal_outdated" "A configuration of the proposal has changed since it was made."
        ProposalEnded "proposal_ended" "The proposal is approved, rejected or withdrawn already."
        ProposalNotForRollout "proposal_not_for_rollout" "The proposal cannot start a rollout."
        // The link with Nacos
        NacosAbsent "nacos_absent" "The connection to Nacos fails."
        NacosUnreachable "nacos_unreachable" "Nacos does not answer in time, or not as expected."
        NacosIsMuster "nacos_is_muster" "The address of Nacos leads to muster."
        NacosDenied "nacos_denied" "Nacos refuses the login."
        NacosRefused "nacos_refused" "Nacos refuses a request."
        NacosBehind "nacos_behind" "Nacos does not show a change yet."
        Undecided "undecided" "An operator must decide which side is kept."
    }
    without_code {
        // Forms of the console
        ProviderUnknown
        ProviderLoginNotBegun
        ProviderUnavailable
        ProviderRefused
        ProviderTokenRefused
        ProviderGivesNoRole
        TooManyRoleRules
        MetadataNotPairs
        MetadataNotJson
        MetadataKeyTwice
        InvalidThreshold
        UndoOutdated
        // Imported files
        FileUnreadable
        ImportEmpty
        ImportTooLarge
        ZipDamaged
        ZipListInvalid
        UnknownFileFormat
        UnknownEncoding
        DamagedUtf16
        FileIsGzip
        FileIsPgArchive
        FileIsOfficeDocument
        FileIsUtf32
        StatementUnreadable
        StatementNotApplied
        StatementChangesRows
        DumpCutOff
        InsertWithoutValues
        SecondDatabase
        ColumnsUnknown
        WrongValueCount
        ValueIsExpression
        ValueIsBinary
        DumpTooLarge
        EntryPathInvalid
        EntryNotListed
        EntryMissing
        EntryGarbled
        EntryTwice
        GrayNotImported
        // The status of the link
        CopyMissingAtNacos
        CopyLeftAtNacos
        NotInNacosHistory
        ChangedWhileUnlinked
        ChangedOnBothSides
        BackupRestored
        DefaultNamespacesDiffer
        CopyRefused
        NacosCacheStale
        BetaLeftAtNacos
        // The status of a node
        Starting
        Stopping
        EphemeralNotLoaded
        PersistentNotLoaded
        ClockWrong
        TimesWrong
        NoRaftGroup
        MemberRemoved
        DataDisputed
        DataReloaded
        SecondCluster
        DuplicateRefused
        DuplicateMember
        MemberUnusable
        Behind
        CaughtUp
        SlowDisk
        CpuStarved
        SmallPacketsOnly
        PacketLoss
        LongRoundTrip
        CallsFail
        CallsDoNotArrive
        RaftStopped
        StatusOverridden
        LogInDoubt
        WritesNotApplied
    }
}

impl ErrorKind {
    pub fn with(self, text: impl Into<String>) -> ErrorMessage {
        ErrorMessage {
            kind: self,
            text: text.into(),
            dump_line: None,
        }
    }

    /// Whether a gray version was not promoted because it cannot be merged with the main content.
    pub fn is_merge_obstacle(self) -> bool {
        matches!(
            self,
            Self::MergeConflict
                | Self::MergeBaseUnknown
                | Self::MergeEncrypted
                | Self::MergeTooLong
                | Self::MergeInvalid
        )
    }
}

/// The English message of an error, with its kind.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{text}")]
pub struct ErrorMessage {
    pub kind: ErrorKind,
    pub text: String,
    /// The line of the statement, if the error is about one statement of an SQL dump.
    pub dump_line: Option<usize>,
}

/// An error that can reach a user.
pub trait HasKind: std::fmt::Display {
    fn kind(&self) -> ErrorKind;

    fn to_message(&self) -> ErrorMessage {
        self.kind().with(self.to_string())
    }
}
