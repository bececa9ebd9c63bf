//! `muster client`: manages OAuth2 clients.

use crate::commands::accounts::list;
use crate::output::Output;
use crate::password;
use anyhow::ensure;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand};
use muster_sdk::answers::{OAuthClient, OAuthSecret};
use muster_sdk::{ChosenSecret, Client, OAuthClientSettings};
use std::path::{Path, PathBuf};

#[derive(Clone, Debug, Subcommand)]
pub enum ClientCommand {
    /// Register a client, and print its secret
    Create {
        /// The id of the client: letters, digits and . _ ~ -
        id: String,
        /// Give it no secret, because it runs in browsers or on the machines of users
        #[arg(long)]
        public: bool,
        #[command(flatten)]
        settings: ClientSettingsArgs,
    },
    /// Change the settings of a client that are given. An option that can be repeated replaces all values that the client had
    Update {
        /// The id of the client
        id: String,
        #[command(flatten)]
        settings: ClientSettingsArgs,
    },
    /// Create and print a new secret. The one before stays valid until the next one is created
    Secret {
        /// The id of the client
        id: String,
        /// End all other secrets and all tokens of the client at once, because somebody else may have them
        #[arg(long)]
        end_others: bool,
        /// Take the new secret from this file, or from standard input with -
        #[arg(long, value_name = "FILE")]
        secret_file: Option<PathBuf>,
    },
    /// List the clients
    List,
    /// Delete a client. All its tokens end
    Delete {
        /// The id of the client
        id: String,
    },
}

#[derive(Clone, Debug, Args)]
pub struct ClientSettingsArgs {
    /// A role of the client. Can be repeated
    #[arg(long = "role")]
    pub roles: Vec<String>,
    /// What tokens can be limited to: read, write, admin, trust (all three), or a word of another server. Can be repeated [default of
    /// new clients: read and write]
    #[arg(long = "scope")]
    pub scopes: Vec<String>,
    /// A server that tokens are for. Can be repeated [default of new clients: muster, which is this cluster]
    #[arg(long = "audience")]
    pub audiences: Vec<String>,
    /// How long access tokens are valid: 1 to 86400 [default of new clients: 3600]
    #[arg(long, value_name = "SECONDS")]
    pub token_seconds: Option<u32>,
    /// An address that users go back to after they have logged in. Can be repeated
    #[arg(long = "redirect-uri", value_name = "URL")]
    pub redirect_uris: Vec<String>,
    /// A way to get tokens: client_credentials, authorization_code, refresh_token or password. Can be repeated [default of new clients:
    /// authorization_code and refresh_token if there is a --redirect-uri, else client_credentials]
    #[arg(long = "grant-type", value_parser = lower_case)]
    pub grant_types: Vec<String>,
    /// Whether access tokens are stored in the cluster, and are not JSON Web Tokens [default of new clients: false]
    #[arg(long, value_name = "true|false", value_parser = truth())]
    pub opaque: Option<bool>,
    /// How long refresh tokens are valid: 1 to 31536000 [default of new clients: 2592000, which is 30 days]
    #[arg(long, value_name = "SECONDS")]
    pub refresh_seconds: Option<u32>,
    /// Whether each refresh token can be used only once. Those of public clients always are [default of new clients: false]
    #[arg(long, value_name = "true|false", value_parser = truth())]
    pub rotate_refresh: Option<bool>,
    /// A file with the public keys of the client: a JSON Web Key Set. A new client with keys has no secret, and signs with its private
    /// key instead
    #[arg(long, value_name = "FILE")]
    pub keys: Option<PathBuf>,
    /// A file with a secret that the client has already, or - for standard input. It replaces all other secrets
    #[arg(long, value_name = "FILE")]
    pub secret_file: Option<PathBuf>,
    /// A name that other servers are told beside the roles, and that allows nothing here. Can be repeated
    #[arg(long = "authority", value_name = "NAME")]
    pub authorities: Vec<String>,
    /// Whether the client may ask for any scope of other servers [default of new clients: false]
    #[arg(long, value_name = "true|false")]
    pub any_scope: Option<bool>,
}

fn truth() -> impl TypedValueParser<Value = bool> {
    PossibleValuesParser::new(["true", "false"]).map(|text| text.eq_ignore_ascii_case("true"))
}

fn lower_case(text: &str) -> Result<String, String> {
    Ok(text.to_ascii_lowercase())
}

pub(crate) async fn run(command: ClientCommand, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    match command {
        ClientCommand::Create { id, public, settings } => {
            let settings = to_settings(settings)?;
            let created = client.create_oauth_client(&id, public, &settings).await?;
            report(&format!("registered client {id}"), &created, output)
        }
        ClientCommand::Update { id, settings } => {
            let settings = to_settings(settings)?;
            ensure!(
                settings != OAuthClientSettings::default(),
                "nothing to change: name a setting, such as --role"
            );
            client.update_oauth_client(&id, &settings).await?;
            output.done(&format!("changed client {id}"))
        }
        ClientCommand::Secret {
            id,
            end_others,
            secret_file,
        } => {
            let done = match end_others {
                true => format!("ended all secrets and tokens of client {id}"),
                false => format!("client {id} has a new secret, and the one before is still valid"),
            };
            let Some(file) = secret_file else {
                return report(&done, &client.create_oauth_secret(&id, end_others).await?, output);
            };
            client.add_oauth_secret(&id, &read_secret(&file)?, end_others).await?;
            output.done(&done)
        }
        ClientCommand::Delete { id } => {
            let clients = client.oauth_clients().await?;
            ensure!(
                clients.iter().any(|held| held.client_id == id),
                "there is no client {id}"
            );
            client.delete_oauth_client(&id).await?;
            output.done(&format!("deleted client {id}"))
        }
        ClientCommand::List => {
            let header = [
                "CLIENT",
                "ROLES",
                "SCOPE",
                "AUDIENCE",
                "GRANT TYPES",
                "TOKENS LAST",
                "AUTHORITIES",
            ];
            list(&header, &client.oauth_clients().await?, row, output)
        }
    }
}

fn to_settings(settings: ClientSettingsArgs) -> anyhow::Result<OAuthClientSettings> {
    let given = |values: Vec<String>| (!values.is_empty()).then_some(values);
    Ok(OAuthClientSettings {
        roles: given(settings.roles),
        scopes: given(settings.scopes),
        audiences: given(settings.audiences),
        token_seconds: settings.token_seconds,
        grant_types: given(settings.grant_types),
        redirect_uris: given(settings.redirect_uris),
        opaque: settings.opaque,
        refresh_seconds: settings.refresh_seconds,
        rotates_refresh: settings.rotate_refresh,
        keys: settings.keys.as_ref().map(muster_text::read_lines).transpose()?,
        secret: settings.secret_file.as_deref().map(read_secret).transpose()?,
        authorities: given(settings.authorities),
        any_scope: settings.any_scope,
    })
}

fn read_secret(file: &Path) -> anyhow::Result<ChosenSecret> {
    Ok(ChosenSecret::Plain(match file == Path::new("-") {
        true => password::read("Secret")?,
        false => muster_text::read_secret(file)?,
    }))
}

fn report(done: &str, secret: &OAuthSecret, output: &mut Output) -> anyhow::Result<()> {
    match &secret.client_secret {
        Some(shown) => output.secret(secret, &format!("{done}; the secret is {shown}")),
        None => output.show(secret, |_, output| output.done(done)),
    }
}

fn row(held: &OAuthClient) -> Vec<String> {
    vec![
        held.client_id.clone(),
        held.roles.join(","),
        held.scope.clone(),
        held.audience.clone(),
        held.grant_types.join(" "),
        format!("{} s", held.token_seconds),
        held.authorities.join(","),
    ]
}
