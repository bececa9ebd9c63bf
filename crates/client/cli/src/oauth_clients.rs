//! `muster client`: manages OAuth2 clients.

use crate::accounts::list;
use crate::command::{ClientCommand, ClientSettingsArgs};
use crate::output::Output;
use crate::password;
use anyhow::ensure;
use muster_sdk::answers::{OAuthClientDetails, OAuthSecret};
use muster_sdk::{ChosenSecret, Client, OAuthClientExtras, OAuthClientSettings};
use std::path::Path;

pub(crate) async fn run(command: ClientCommand, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    match command {
        ClientCommand::Create { id, public, settings } => {
            let (extras, settings) = (to_extras(&settings)?, to_settings(settings)?);
            let created = client.create_oauth_client_with(&id, public, &settings, &extras).await?;
            report(&format!("registered client {id}"), &created, output)
        }
        ClientCommand::Update { id, settings } => {
            let (extras, settings) = (to_extras(&settings)?, to_settings(settings)?);
            ensure!(
                settings != OAuthClientSettings::default() || extras != OAuthClientExtras::default(),
                "nothing to change: name a setting, such as --role"
            );
            client.update_oauth_client_with(&id, &settings, &extras).await?;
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
            list(&header, &client.oauth_client_details().await?, row, output)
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
    })
}

fn to_extras(settings: &ClientSettingsArgs) -> anyhow::Result<OAuthClientExtras> {
    let mut extras = OAuthClientExtras::default();
    extras.secret = settings.secret_file.as_deref().map(read_secret).transpose()?;
    extras.authorities = Some(settings.authorities.clone()).filter(|names| !names.is_empty());
    extras.any_scope = settings.any_scope;
    Ok(extras)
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

fn row(details: &OAuthClientDetails) -> Vec<String> {
    let held = &details.client;
    vec![
        held.client_id.clone(),
        held.roles.join(","),
        held.scope.clone(),
        held.audience.clone(),
        held.grant_types.join(" "),
        format!("{} s", held.token_seconds),
        details.authorities.join(","),
    ]
}
