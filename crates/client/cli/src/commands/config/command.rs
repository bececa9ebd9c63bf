//! The command line of `muster config`. The doc comments are the help texts.

use crate::namespace_ids::NewNamespace;
use clap::{Args, Subcommand, ValueEnum};
use muster_config_files::{Dialect, Encoding, Hints};
use muster_config_files::{KeyPattern, Secrets};
use muster_model::Consent;
use muster_sdk::ConfigWriteOptions;
use std::path::PathBuf;

#[derive(Clone, Debug, Subcommand)]
pub enum ConfigCommand {
    /// List the configurations of a namespace, in all groups or in --group
    List {
        #[command(flatten)]
        selection: Selection,
        /// List those of all namespaces
        #[arg(long, short = 'A')]
        all_namespaces: bool,
    },
    /// Print the content of a configuration
    Get {
        #[command(flatten)]
        name: Name,
        /// A version from the history
        #[arg(long, value_name = "NUMBER")]
        version: Option<u64>,
    },
    /// Publish a content, and show what has changed
    Set {
        #[command(flatten)]
        name: Name,
        /// The file with the content, or - for standard input
        #[arg(required_unless_present = "content")]
        file: Option<PathBuf>,
        /// The encoding of the file, such as gbk, if it is not UTF-8 and has no byte order mark
        #[arg(long, conflicts_with = "content")]
        encoding: Option<Encoding>,
        /// The content itself
        #[arg(long, value_name = "TEXT", conflicts_with = "file", allow_hyphen_values = true)]
        content: Option<String>,
        #[command(flatten)]
        options: PublishArgs,
    },
    /// Change a content in $VISUAL or $EDITOR. Fails if somebody else changes it in the meantime
    Edit {
        #[command(flatten)]
        name: Name,
        /// Publish without asking
        #[arg(long, short)]
        yes: bool,
        #[command(flatten)]
        options: PublishArgs,
    },
    /// Show the last change, or compare the content with a version, a file or another namespace
    Diff {
        #[command(flatten)]
        name: Name,
        #[command(flatten)]
        sides: Sides,
        #[command(flatten)]
        masking: MaskArgs,
    },
    /// List the versions of a configuration, also of a deleted one
    History {
        #[command(flatten)]
        name: Name,
    },
    /// Undo the last change, or publish an earlier version again, for the clients that had it
    Rollback {
        #[command(flatten)]
        name: Name,
        #[command(flatten)]
        arguments: RollbackArgs,
    },
    /// Print each change of a content, or keep a file equal to it, until you press Ctrl-C
    Watch {
        #[command(flatten)]
        name: Name,
        #[command(flatten)]
        file: FileArgs,
        #[command(flatten)]
        masking: MaskArgs,
    },
    /// Show the gray versions of a configuration, and which clients have their version
    Status {
        #[command(flatten)]
        name: Name,
    },
    /// Change the share of the clients that get a rollout. `set --percent` and `edit --percent` start one
    Rollout {
        #[command(flatten)]
        name: Name,
        /// 0 to 100
        #[arg(value_parser = clap::value_parser!(u8).range(0..=100))]
        percent: u8,
        /// Also go on with a rollout that somebody else has stopped or reduced, or that lacks their later change of the main content
        #[arg(long)]
        overrule: bool,
        #[command(flatten)]
        note: NoteArgs,
        #[command(flatten)]
        waiting: WaitArgs,
    },
    /// Give a rollout or another gray version to all clients, merged with what has changed in the main content since it began
    Promote {
        #[command(flatten)]
        version: GrayVersion,
        #[command(flatten)]
        arguments: PromoteArgs,
    },
    /// End a rollout or another gray version, so that its clients get the main content again
    End {
        #[command(flatten)]
        version: GrayVersion,
        #[command(flatten)]
        note: NoteArgs,
    },
    /// Delete a configuration with its gray versions. `rollback` restores it
    Delete {
        #[command(flatten)]
        name: Name,
        #[command(flatten)]
        note: NoteArgs,
        /// Delete it although the history cannot keep it beside what was deleted in the last 24 hours
        #[arg(long)]
        exceed_history: bool,
    },
    /// Let configurations change only after a second person has approved. Shows who has written them lately
    Protect {
        #[command(flatten)]
        arguments: ProtectArgs,
    },
    /// Remove a protection
    Unprotect {
        /// The pattern, as `protections` lists it
        pattern: String,
    },
    /// List the protections
    Protections,
    /// List, show, approve, reject and withdraw the changes that --propose has made
    Proposal {
        #[command(subcommand)]
        command: ProposalCommand,
    },
    /// Import a zip export of Nacos, an SQL dump of its database, a folder, or configurations of a backup. Checks everything before it writes
    Import {
        #[command(flatten)]
        source: SourceOptions,
        /// With --policy overwrite: let the files of a folder also replace what others have changed in the cluster
        #[arg(long)]
        revert: bool,
        #[command(flatten)]
        options: ImportArgs,
    },
    /// Write configurations to a folder, or to a zip that Nacos also imports
    Export {
        /// A folder, or a file whose name ends with .zip
        target: PathBuf,
        #[command(flatten)]
        selection: Selection,
        /// Export all namespaces into the folder
        #[arg(long, short = 'A')]
        all_namespaces: bool,
        /// Also replace or remove edited files whose content the cluster does not have in its history
        #[arg(long)]
        overwrite: bool,
    },
    /// Show the files and keys that another namespace or cluster lacks, or compare a folder with this namespace
    Compare {
        #[command(flatten)]
        arguments: CompareArgs,
    },
    /// Copy configurations to another namespace, group or cluster
    #[command(group = clap::ArgGroup::new("copies").args(["to_namespace", "to_context", "to_group", "to_profile"]).required(true).multiple(true))]
    Clone {
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        to: DestinationArgs,
        /// The group of the copies
        #[arg(long, value_name = "GROUP")]
        to_group: Option<String>,
        #[command(flatten)]
        options: ImportArgs,
    },
}

impl ConfigCommand {
    pub(crate) fn only_reads(&self) -> bool {
        use ConfigCommand as C;
        matches!(
            self,
            C::List { .. }
                | C::Get { .. }
                | C::Diff { .. }
                | C::Compare { .. }
                | C::History { .. }
                | C::Watch { .. }
                | C::Status { .. }
                | C::Protections
                | C::Proposal {
                    command: ProposalCommand::List { .. } | ProposalCommand::Show { .. }
                }
                | C::Export { .. }
        )
    }
}

#[derive(Clone, Debug, Args)]
pub struct ProtectArgs {
    /// NAMESPACE:GROUP:config/ID as in a permission, or NAMESPACE/GROUP/ID, in which * is any text
    pub(super) pattern: String,
    /// The role that approves. Its members also need the permission rw
    #[arg(long, value_name = "ROLE")]
    pub(super) reviewers: String,
    /// Roles that write without a proposal, such as that of a dashboard, separated by commas
    #[arg(long, value_name = "ROLES", value_delimiter = ',')]
    pub(super) exempt: Vec<String>,
    #[command(flatten)]
    pub(super) place: NewNamespace,
    /// Only show what it would affect
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Do not ask on a terminal
    #[arg(long, short)]
    pub(super) yes: bool,
}

#[derive(Clone, Debug, Subcommand)]
pub enum ProposalCommand {
    /// List the open and outdated proposals of all namespaces
    List {
        /// Also the last ones that were approved, rejected or withdrawn
        #[arg(long)]
        all: bool,
    },
    /// Show what a proposal changes
    Show {
        /// The id of the proposal
        id: String,
        /// Only print the proposed content of this configuration, which needs --show-secrets: ID or NAMESPACE/GROUP/ID
        #[arg(long, value_name = "NAME", requires = "show_secrets")]
        content: Option<String>,
        #[command(flatten)]
        masking: MaskArgs,
    },
    /// Show a proposal, and publish all its changes in one write
    Approve {
        #[command(flatten)]
        decision: DecisionArgs,
        /// Publish only to this share of the clients, as a rollout
        #[arg(long, value_parser = clap::value_parser!(u8).range(0..=100))]
        percent: Option<u8>,
        /// Do not ask on a terminal
        #[arg(long, short)]
        yes: bool,
        #[command(flatten)]
        masking: MaskArgs,
    },
    /// End a proposal as a reviewer, and publish nothing
    Reject {
        #[command(flatten)]
        decision: DecisionArgs,
    },
    /// End your own proposal
    Withdraw {
        #[command(flatten)]
        decision: DecisionArgs,
    },
}

#[derive(Clone, Debug, Args)]
pub struct DecisionArgs {
    /// The id of the proposal
    pub(super) id: String,
    /// One line that says why
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    pub(super) note: String,
}

#[derive(Clone, Debug, Args)]
pub struct Name {
    /// The configuration: ID, GROUP/ID, GROUP@@ID or NAMESPACE/GROUP/ID
    pub(super) id: String,
}

#[derive(Clone, Debug, Args)]
pub struct Selection {
    /// Only these: ID, GROUP/ID or NAMESPACE/GROUP/ID, in which * is any text
    pub(super) pattern: Option<String>,
    /// Only those whose content contains this text
    #[arg(long, value_name = "TEXT")]
    pub(super) contains: Option<String>,
    /// Only those of this application
    #[arg(long)]
    pub(super) app: Option<String>,
    /// Only those with one of these tags, separated by commas
    #[arg(long)]
    pub(super) tags: Option<String>,
}

#[derive(Clone, Debug, Args)]
pub struct PublishArgs {
    /// The format [default: the present one, or that of the extension]
    #[arg(long = "type", value_name = "TYPE", value_parser = ["text", "yaml", "properties", "json", "xml", "toml", "html"])]
    pub(super) format: Option<String>,
    /// The application that it belongs to
    #[arg(long)]
    pub(super) app: Option<String>,
    /// What it is for
    #[arg(long)]
    pub(super) description: Option<String>,
    /// Words to search for, separated by commas
    #[arg(long)]
    pub(super) tags: Option<String>,
    /// Fail unless the version that is replaced has this number; 0 for none
    #[arg(long, value_name = "NUMBER")]
    pub(super) if_version: Option<u64>,
    #[command(flatten)]
    pub(super) checks: CheckArgs,
    #[command(flatten)]
    pub(super) place: NewNamespace,
    /// Only check the content and show the difference
    #[arg(long)]
    pub(super) dry_run: bool,
    #[command(flatten)]
    pub(super) masking: MaskArgs,
    #[command(flatten)]
    pub(super) writing: WriteArgs,
    #[command(flatten)]
    pub(super) waiting: WaitArgs,
    /// The name of the version for --labels
    #[arg(long, value_name = "NAME", requires = "labels", help_heading = GRAY)]
    pub(super) gray_name: Option<String>,
    #[command(flatten)]
    pub(super) audience: Audience,
}

#[derive(Clone, Debug, Args)]
pub struct PromoteArgs {
    /// If they cannot be merged, replace the main content by the gray version as it is
    #[arg(long)]
    pub(super) force: bool,
    /// Fail unless the gray version has this number
    #[arg(long, value_name = "NUMBER")]
    pub(super) if_version: Option<u64>,
    #[command(flatten)]
    pub(super) checks: CheckArgs,
    /// Only show what the main content would become
    #[arg(long)]
    pub(super) dry_run: bool,
    #[command(flatten)]
    pub(super) masking: MaskArgs,
    #[command(flatten)]
    pub(super) writing: WriteArgs,
}

#[derive(Clone, Debug, Args)]
pub struct RollbackArgs {
    /// The number of the version. A gray version comes back with its rule [default: undo the last change]
    pub(super) version: Option<u64>,
    /// Make the version the main content, although only the clients of a gray version had it
    #[arg(long, requires = "version")]
    pub(super) to_all: bool,
    /// If the last change has created the configuration again, delete it [default: publish the content that it had before its deletion]
    #[arg(long, conflicts_with_all = ["version", "keep_gray"])]
    pub(super) delete: bool,
    /// Only show who would get what
    #[arg(long)]
    pub(super) dry_run: bool,
    #[command(flatten)]
    pub(super) masking: MaskArgs,
    #[command(flatten)]
    pub(super) writing: WriteArgs,
    #[command(flatten)]
    pub(super) waiting: WaitArgs,
}

#[derive(Clone, Debug, Args)]
pub struct DumpArgs {
    /// The database that has written an SQL dump. Needed only if the dump does not show what its backslashes mean
    #[arg(long, value_parser = Dialect::NAMES)]
    dialect: Option<String>,
    /// The encoding of a dump or a table, or of the files in a folder or a zip that are not UTF-8, such as gbk
    #[arg(long)]
    encoding: Option<Encoding>,
}

impl DumpArgs {
    pub(crate) fn hints(&self) -> Hints {
        Hints {
            dialect: self.dialect.as_deref().and_then(Dialect::named),
            encoding: self.encoding,
        }
    }
}

#[derive(Clone, Debug, Args)]
pub struct NoteArgs {
    /// One line for the history, such as the reason of the change
    #[arg(long, value_name = "TEXT")]
    note: Option<String>,
    /// Publish nothing, and save the change as a proposal for a reviewer
    #[arg(long)]
    propose: bool,
    /// As an administrator, change a protected configuration without a reviewer. The history and the events mark that
    #[arg(long, requires = "note", conflicts_with = "propose")]
    emergency: bool,
}

impl NoteArgs {
    pub(super) fn options(&self) -> ConfigWriteOptions {
        let mut options = ConfigWriteOptions::default();
        options.note = self.note.clone().unwrap_or_default();
        options.propose = self.propose;
        options.emergency = self.emergency;
        options
    }
}

#[derive(Clone, Debug, Args)]
pub(crate) struct WriteArgs {
    #[command(flatten)]
    note: NoteArgs,
    /// Also end the gray versions whose clients would not get it
    #[arg(long)]
    pub(super) end_gray: bool,
    /// Allow plain text to replace a cipher text and its key
    #[arg(long)]
    pub(super) plain_text: bool,
}

impl WriteArgs {
    pub(crate) fn options(&self) -> ConfigWriteOptions {
        let mut options = self.note.options();
        options.end_gray = self.end_gray;
        options.consents.extend(self.plain_text.then_some(Consent::PlainText));
        options
    }
}

#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct CheckArgs {
    /// Publish although a content has a syntax error, or seems to be meant for another configuration
    #[arg(long)]
    no_check: bool,
    /// Publish although a content has ****** in place of a secret
    #[arg(long)]
    allow_mask: bool,
    /// Also undo what somebody else has changed or taken back, or replace their gray release
    #[arg(long)]
    pub(super) overrule: bool,
}

impl CheckArgs {
    pub(crate) fn added_to(self, mut options: ConfigWriteOptions) -> ConfigWriteOptions {
        options.consents.extend(self.no_check.then_some(Consent::SyntaxError));
        options.consents.extend(self.allow_mask.then_some(Consent::Mask));
        options.consents.extend(self.overrule.then_some(Consent::Overrule));
        options
    }
}

const GRAY: &str = "Publish only to some clients";

#[derive(Clone, Debug, Args)]
#[group(multiple = false)]
pub(super) struct Audience {
    /// To this share of the clients, as a rollout
    #[arg(long, value_parser = clap::value_parser!(u8).range(0..=100), help_heading = GRAY)]
    pub(super) percent: Option<u8>,
    /// To these addresses, separated by commas
    #[arg(long, value_name = "ADDRESSES", help_heading = GRAY)]
    pub(super) beta: Option<String>,
    /// To clients that ask with this tag
    #[arg(long, value_name = "TAG", help_heading = GRAY)]
    pub(super) client_tag: Option<String>,
    /// To clients with these labels, such as 'zone=a,b&&env=test'
    #[arg(long, value_name = "RULE", help_heading = GRAY)]
    pub(super) labels: Option<String>,
}

#[derive(Clone, Debug, Args)]
pub struct FileArgs {
    /// Keep this file equal to the content that clients at this address get
    #[arg(long, value_name = "FILE")]
    pub(super) out: Option<PathBuf>,
    /// A command for the shell, which runs at the start and after each change of the file. If it fails, the previous file comes back
    #[arg(long, value_name = "COMMAND", requires = "out")]
    pub(super) exec: Option<String>,
    /// The command has failed if it takes longer than this many seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 60, requires = "exec", value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) exec_timeout: u32,
    /// Write into the file itself instead of replacing it. Needed if a container has mounted the single file
    #[arg(long, requires = "out")]
    pub(super) in_place: bool,
    /// Replace the file although the configuration has never had its content
    #[arg(long, requires = "out")]
    pub(super) overwrite: bool,
    /// Log in as this user, and again when the token expires. The password is asked for, or read from standard input
    #[arg(long, requires = "out")]
    pub(crate) user: Option<String>,
}

#[derive(Clone, Debug, Args)]
pub struct Sides {
    /// A file to compare the content with
    #[arg(conflicts_with_all = ["to", "to_namespace"])]
    pub(super) file: Option<PathBuf>,
    /// The encoding of the file, such as gbk, if it is not UTF-8 and has no byte order mark
    #[arg(long, requires = "file")]
    pub(super) encoding: Option<Encoding>,
    /// The old version
    #[arg(long, value_name = "NUMBER")]
    pub(super) from: Option<u64>,
    /// The new version [default: the present one]
    #[arg(long, value_name = "NUMBER", conflicts_with = "to_namespace")]
    pub(super) to: Option<u64>,
    /// Compare with the same configuration in this namespace
    #[arg(long, value_name = "NAMESPACE")]
    pub(super) to_namespace: Option<String>,
}

#[derive(Clone, Copy, Debug, Args)]
pub struct MaskArgs {
    /// Show all values in differences, also passwords, and also without a terminal
    #[arg(long)]
    pub(super) show_secrets: bool,
}

impl MaskArgs {
    pub(super) fn secrets(self) -> Secrets {
        if self.show_secrets {
            Secrets::Shown
        } else {
            Secrets::Masked
        }
    }
}

#[derive(Clone, Copy, Debug, Args)]
pub struct WaitArgs {
    /// Return when all clients that it is meant for have it, or name those that do not
    #[arg(long, conflicts_with = "propose")]
    pub(super) wait: bool,
    /// How long to wait, in seconds
    #[arg(long, default_value_t = 60, requires = "wait")]
    pub(super) timeout: u32,
    /// Accept that the clients of a gray version do not get it, even if these are all. `rollback` then undoes the last change of the main content only
    #[arg(long)]
    pub(super) keep_gray: bool,
}

#[derive(Clone, Debug, Args)]
pub struct GrayVersion {
    #[command(flatten)]
    pub(super) name: Name,
    /// The name of the gray version, if there are several
    pub(super) gray: Option<String>,
    #[command(flatten)]
    pub(super) waiting: WaitArgs,
}

#[derive(Clone, Debug, Args)]
pub struct SourceOptions {
    /// The file or folder, or - for standard input
    pub(super) source: PathBuf,
    /// Take only these out of a backup: ID, GROUP/ID or NAMESPACE/GROUP/ID, in which * is any text
    pub(super) pattern: Option<String>,
    /// The key, if the backup is encrypted
    #[arg(long, value_name = "FILE")]
    pub(super) key: Option<PathBuf>,
    /// With --namespace, also replace configurations in the other namespaces of a dump or folder. Read all namespaces of a backup
    #[arg(long, short = 'A')]
    pub(super) all_namespaces: bool,
    #[command(flatten)]
    pub(super) dump: DumpArgs,
}

#[derive(Clone, Debug, Args)]
pub struct ImportArgs {
    /// What to do with configurations that exist and differ
    #[arg(long, value_enum, default_value_t, ignore_case = true)]
    pub(super) policy: Policy,
    #[command(flatten)]
    pub(super) keys: KeyArgs,
    #[command(flatten)]
    pub(super) profiles: ProfileArgs,
    /// Also replace more than the history can keep
    #[arg(long)]
    pub(super) exceed_history: bool,
    /// Import the rest although configurations of the source cannot be read
    #[arg(long)]
    pub(super) skip_unreadable: bool,
    /// Publish although a gray release for all clients hides the content
    #[arg(long)]
    pub(super) keep_gray: bool,
    #[command(flatten)]
    pub(super) checks: CheckArgs,
    #[command(flatten)]
    pub(super) place: NewNamespace,
    /// Only check everything, and show the effect
    #[arg(long)]
    pub(super) dry_run: bool,
    #[command(flatten)]
    pub(super) masking: MaskArgs,
    #[command(flatten)]
    pub(super) writing: WriteArgs,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, ValueEnum)]
pub(super) enum Policy {
    /// Write nothing at all
    #[default]
    Abort,
    /// Keep them
    Skip,
    /// Replace them. The history keeps their contents
    Overwrite,
    /// Add the keys that they lack, and keep their values. For YAML and properties
    AddKeys,
}

const KEYS: &str = "With --policy add-keys (KEY is a.b, PROFILE:a.b or ID/a.b, in which * is any text)";

#[derive(Clone, Debug, Args)]
pub(super) struct KeyArgs {
    /// Copy this key although it looks like a secret, or the target has its own value
    #[arg(long, value_name = "KEY", help_heading = KEYS)]
    pub(super) take: Vec<KeyPattern>,
    /// Neither add nor change this key
    #[arg(long, value_name = "KEY", help_heading = KEYS)]
    pub(super) leave: Vec<KeyPattern>,
    /// Remove this key from the target
    #[arg(long, value_name = "KEY", help_heading = KEYS)]
    pub(super) remove: Vec<KeyPattern>,
    /// Do not ask before writing
    #[arg(long, short, help_heading = KEYS)]
    pub(super) yes: bool,
}

#[derive(Clone, Debug, Args)]
pub(super) struct ProfileArgs {
    /// The profile in the source's names, such as dev for pay-dev.yml. For compare and --policy add-keys
    #[arg(long, value_name = "PROFILE", requires = "to_profile")]
    pub(super) from_profile: Option<String>,
    /// The profile in the names of their partners, such as prod for pay-prod.yml. They can be in the same namespace
    #[arg(long, value_name = "PROFILE", requires = "from_profile")]
    pub(super) to_profile: Option<String>,
}

#[derive(Clone, Debug, Args)]
pub struct DestinationArgs {
    /// The namespace of the target [default: that of --to-context, or the same]
    #[arg(long, value_name = "NAMESPACE")]
    pub(super) to_namespace: Option<String>,
    /// The context with the cluster of the target, and its login
    #[arg(long, value_name = "NAME")]
    pub(super) to_context: Option<String>,
}

#[derive(Clone, Debug, Args)]
pub struct CompareArgs {
    /// Only these: ID, GROUP/ID or NAMESPACE/GROUP/ID, in which * is any text. If no option names the other side: the folder
    pub(super) pattern: Option<String>,
    #[command(flatten)]
    pub(super) to: DestinationArgs,
    #[command(flatten)]
    pub(super) profiles: ProfileArgs,
    /// Take this folder, zip or SQL dump as the source, and the cluster as the target
    #[arg(long, value_name = "PATH")]
    pub(super) folder: Option<PathBuf>,
    /// Also show the values, with their secrets masked
    #[arg(long)]
    pub(super) values: bool,
    /// Exit with 2 if the target lacks a file or a key. With --values, also for any other difference
    #[arg(long)]
    pub(super) check: bool,
    /// Ignore this key: a.b, PROFILE:a.b or ID/a.b, in which * is any text
    #[arg(long, value_name = "KEY")]
    pub(super) leave: Vec<KeyPattern>,
    #[command(flatten)]
    pub(super) masking: MaskArgs,
    #[command(flatten)]
    pub(super) dump: DumpArgs,
}
