//! `muster user`, `muster role` and `muster permission`.
//!
//! Servers report success if the thing to delete does not exist. These commands fail then. Otherwise an operator with a wrong
//! name would believe that a right has ended.

use crate::connection::Connection;
use crate::namespace_ids::{self, Intent};
use crate::output::{Output, Table};
use crate::{password, recovery};
use anyhow::{Context, ensure};
use clap::{Args, Subcommand};
use muster_sdk::Client;
use muster_sdk::answers::Permission;
use serde::Serialize;
use serde_json::json;
use std::path::PathBuf;

/// Passwords are read from the terminal, or from standard input if that is a file or a pipe.
#[derive(Clone, Debug, Subcommand)]
pub enum UserCommand {
    /// Create the first administrator, who is called nacos
    FirstAdmin {
        /// The file `bootstrap-token` in the data folder of the server. Needed unless the server is 127.0.0.1
        #[arg(long, value_name = "FILE")]
        bootstrap_token: Option<PathBuf>,
    },
    /// Set a new password for the administrator nacos, when nobody can log in as an administrator any more. Run it on the machine of
    /// a server, as a user who may write to its data folder
    RecoverAdmin {
        /// The data folder of the server
        #[arg(long, value_name = "DIR")]
        data_dir: PathBuf,
    },
    /// Create a user
    Create {
        /// The name of the user
        name: String,
        /// Generate the password and print it. For services: servers check generated passwords much faster
        #[arg(long)]
        generate: bool,
    },
    /// Set the password of a user. All its logins end
    Password {
        /// The name of the user
        name: String,
        /// Generate the password and print it
        #[arg(long)]
        generate: bool,
    },
    /// List the users with their roles
    List,
    /// Delete a user
    Delete {
        /// The name of the user
        name: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub enum RoleCommand {
    /// Give a role to a user. ROLE_ADMIN may do everything
    Add {
        /// The name of the role
        role: String,
        /// The name of the user
        user: String,
    },
    /// Take a role from a user
    Remove {
        /// The name of the role
        role: String,
        /// The name of the user
        user: String,
    },
    /// Delete a role: take it from all users, and delete its permissions
    Delete {
        /// The name of the role
        role: String,
    },
    /// List the roles of users
    List,
}

#[derive(Clone, Debug, Subcommand)]
pub enum PermissionCommand {
    /// Give a permission to a role
    Add(PermissionArgs),
    /// Take a permission from a role
    Remove(PermissionArgs),
    /// List the permissions of roles
    List,
}

#[derive(Clone, Debug, Args)]
pub struct PermissionArgs {
    /// The name of the role
    pub role: String,
    /// namespace:group:naming/service or namespace:group:config/id, where * stands for any text, or cluster
    pub resource: String,
    /// r, w or rw
    #[arg(value_parser = action)]
    pub action: String,
}

/// Also takes the words of the audit, such as `naming:read`.
fn action(text: &str) -> Result<String, String> {
    match text.to_ascii_lowercase().rsplit(':').next() {
        Some("r" | "read") => Ok("r".to_owned()),
        Some("w" | "write") => Ok("w".to_owned()),
        Some("rw") => Ok("rw".to_owned()),
        _ => Err("must be r, w or rw".to_owned()),
    }
}

pub(crate) async fn user(command: UserCommand, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    match command {
        UserCommand::FirstAdmin { bootstrap_token } => {
            let token = bootstrap_token.as_ref().map(muster_text::read_secret).transpose();
            let token = token.context("cannot read the token, which exists only until there is an administrator")?;
            let password = password::read_new()?;
            let admin = client.create_first_admin(Some(&password), token.as_deref()).await?;
            output.done(&format!("created the administrator {}", admin.username))
        }
        UserCommand::RecoverAdmin { data_dir } => recovery::recover_admin(&data_dir, client, output).await,
        UserCommand::Create { name, generate } => {
            let password = new_password(generate)?;
            client.create_user(&name, &password).await?;
            report(&format!("created user {name}"), generate.then_some(&password), output)
        }
        UserCommand::Password { name, generate } => {
            let password = new_password(generate)?;
            client.set_password(&name, &password).await?;
            let done = format!("changed the password of user {name}");
            report(&done, generate.then_some(&password), output)
        }
        UserCommand::Delete { name } => {
            let users = client.users().await?;
            ensure!(
                users.iter().any(|user| user.username == name),
                "there is no user {name}"
            );
            client.delete_user(&name).await?;
            output.done(&format!("deleted user {name}"))
        }
        UserCommand::List => {
            let users = client.user_details().await?;
            let has_people = users.iter().any(|user| user.ldap_roles.is_some());
            let header = &["USER", "ROLES", "LOGIN", "ROLES FROM GROUPS"][..if has_people { 4 } else { 2 }];
            let row = |it: &muster_sdk::answers::UserDetails| {
                let (login, of_groups) = match &it.ldap_roles {
                    Some(roles) => ("ldap", roles.join(",")),
                    None => ("local", String::new()),
                };
                [
                    it.user.username.clone(),
                    it.user.roles.join(","),
                    login.to_owned(),
                    of_groups,
                ][..header.len()]
                    .to_vec()
            };
            list(header, &users, row, output)
        }
    }
}

fn new_password(generate: bool) -> anyhow::Result<String> {
    if generate {
        Ok(password::generate())
    } else {
        password::read_new()
    }
}

/// Reports what was done, with the password if it was generated.
fn report(done: &str, generated: Option<&String>, output: &mut Output) -> anyhow::Result<()> {
    match generated {
        None => output.done(done),
        Some(password) => {
            let line = format!("{done}; the password is {password}");
            output.secret(&json!({ "password": password }), &line)
        }
    }
}

pub(crate) async fn role(command: RoleCommand, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    match command {
        RoleCommand::Add { role, user } => {
            client.add_role(&role, &user).await?;
            output.done(&format!("gave role {role} to user {user}"))
        }
        RoleCommand::Remove { role, user } => {
            let held = client.roles().await?;
            let is_held = held.iter().any(|held| held.role == role && held.username == user);
            ensure!(is_held, "user {user} does not have the role {role}");
            client.remove_role(&role, Some(&user)).await?;
            output.done(&format!("took role {role} from user {user}"))
        }
        RoleCommand::Delete { role } => {
            let (held, permissions) = (client.roles().await?, client.permissions().await?);
            let exists = held.iter().any(|held| held.role == role) || permissions.iter().any(|of| of.role == role);
            ensure!(exists, "there is no role {role}");
            client.remove_role(&role, None).await?;
            output.done(&format!("deleted role {role}"))
        }
        RoleCommand::List => {
            let row = |held: &muster_sdk::answers::RoleOfUser| vec![held.role.clone(), held.username.clone()];
            list(&["ROLE", "USER"], &client.roles().await?, row, output)
        }
    }
}

pub(crate) async fn permission(
    command: PermissionCommand,
    connection: &Connection,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let of = |PermissionArgs { role, resource, action }| Permission { role, resource, action };
    match command {
        PermissionCommand::Add(permission) => {
            if let Some((namespace, _)) = permission.resource.split_once(':')
                && let Ok(namespace) = muster_model::NamespaceId::parse(namespace)
            {
                namespace_ids::check(&namespace, Intent::Change, connection, client).await?;
            }
            client.add_permission(&of(permission)).await?;
            output.done("added the permission")
        }
        PermissionCommand::Remove(permission) => {
            let permission = of(permission);
            ensure!(
                client.permissions().await?.contains(&permission),
                "the role {} does not have this permission",
                permission.role
            );
            client.remove_permission(&permission).await?;
            output.done("removed the permission")
        }
        PermissionCommand::List => {
            let row = |held: &Permission| vec![held.role.clone(), held.resource.clone(), held.action.clone()];
            list(
                &["ROLE", "RESOURCE", "ACTION"],
                &client.permissions().await?,
                row,
                output,
            )
        }
    }
}

pub(crate) fn list<T: Serialize>(
    header: &[&str],
    rows: &[T],
    row: impl Fn(&T) -> Vec<String>,
    output: &mut Output,
) -> anyhow::Result<()> {
    output.show(rows, |rows, output| {
        let mut table = Table::new(header);
        rows.iter().for_each(|held| table.row(row(held)));
        output.table(&table)
    })
}
