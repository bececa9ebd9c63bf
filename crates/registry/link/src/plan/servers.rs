//! The part of the plan about the members of Nacos, and about how their clients connect.

use crate::nacos::{Nacos, Session, Source};
use crate::node::{ClientTls, Node};
use crate::queue::each;
use crate::{Error, status};
use muster_admin_model::migration::MigrationPlan;
use std::sync::Arc;

/// Finds the members of Nacos and their clients. Returns the server to read.
pub(super) async fn survey_servers(
    node: &Node,
    source: &Arc<Source>,
    plan: &mut MigrationPlan,
) -> Result<Nacos, Error> {
    let mut call = source.roll_call().await;
    if matches!(call.servers(), Err(Error::Unreachable(_))) {
        // The first login at a busy server can take longer than a roll call waits.
        source.connect_any().await?;
        call = source.roll_call().await;
    }
    let servers = call.servers()?;
    let nacos = source.connect_any().await?;
    plan.version = nacos.version.to_string();
    if nacos.has_grpc() {
        plan.notes.extend(try_grpc(source, &nacos).await?);
        let others = servers.iter().filter(|it| it.url != nacos.url);
        let opening: Vec<_> = others.map(grpc_failure).collect();
        plan.notes.extend(each(opening).await.into_iter().flatten());
    }
    if let Some([one, other]) = call.strangers() {
        plan.obstacles.push(format!(
            "{one} and {other} are not of the same Nacos cluster; name only one cluster in --from"
        ));
    }
    let clients = status::clients_at_nacos(&call).await;
    plan.clients = clients.known;
    if servers.len() > 1 {
        let urls: Vec<_> = servers.iter().map(|it| &*it.url).collect();
        plan.notes
            .push(format!("the link uses these servers of Nacos: {}", urls.join(", ")));
    }
    plan.notes.extend(clients.reasons);
    for url in source.topology().cut_off {
        plan.notes.push(format!(
            "check all services at {url}: this server is cut off from other servers of Nacos"
        ));
    }
    let mut with_tls = Vec::new();
    for server in &servers {
        let all = server.connections().await?;
        with_tls.extend(all.clients.iter().map(|client| all.with_tls.contains(&client.id)));
    }
    let is_https = nacos.url.starts_with("https:");
    let has_tls = [is_https, is_https && !source.record().has_plain_grpc];
    plan.notes.extend(tls_notes(node.parts.tls, has_tls, &with_tls));
    Ok(nacos)
}

/// Opens a gRPC connection. Returns a note if it has less protection than the address says.
async fn try_grpc(source: &Source, nacos: &Nacos) -> Result<Option<String>, Error> {
    let is_https = nacos.url.starts_with("https:");
    let is_plain = source.record().has_plain_grpc;
    match Session::open(nacos).await {
        Ok(_) if is_https && is_plain => Ok(Some(
            "the link uses gRPC without TLS, so it sends its token and its copies unencrypted".to_owned(),
        )),
        Ok(_) => Ok(None),
        Err(Error::Unreachable(why)) if is_https && !is_plain => Err(Error::unreachable(format!(
            "{why}; if the gRPC port of Nacos has no TLS, add --plain-grpc"
        ))),
        Err(error) => Err(error),
    }
}

async fn grpc_failure(nacos: &Nacos) -> Option<String> {
    let error = Session::open(nacos).await.err()?;
    Some(format!("the link cannot use the gRPC port of {}: {error}", nacos.url))
}

/// Names the clients that muster's listeners would refuse. `with_tls` says of each gRPC client of Nacos whether it uses TLS.
fn tls_notes(muster: [ClientTls; 2], [is_https, has_grpc_tls]: [bool; 2], with_tls: &[bool]) -> Vec<String> {
    let at_nacos = [
        ("http", !is_https, is_https),
        (
            "grpc",
            !has_grpc_tls || with_tls.contains(&false),
            has_grpc_tls || with_tls.contains(&true),
        ),
    ];
    let mut notes = Vec::new();
    for (demand, (port, has_plaintext, has_tls)) in muster.into_iter().zip(at_nacos) {
        let is_required = matches!(demand, ClientTls::Required | ClientTls::Mutual);
        let warnings = [
            (
                is_required && has_plaintext,
                format!("without TLS, which muster refuses; set tls.{port}_plaintext_too"),
            ),
            (
                demand == ClientTls::Mutual,
                "without a certificate of tls.client_authority, which muster refuses".to_owned(),
            ),
            (
                demand == ClientTls::Off && has_tls,
                "with TLS, which muster does not offer; set tls.certificate, unless a proxy ends TLS".to_owned(),
            ),
        ];
        let warnings = warnings.into_iter().filter(|(applies, _)| *applies);
        notes.extend(warnings.map(|(_, text)| format!("{port} clients lose their instances if they move {text}")));
    }
    notes
}

#[cfg(test)]
mod tests {
    use super::ClientTls::{Mutual, Off, Optional, Required};

    #[test]
    fn the_plan_warns_of_each_mixture_of_tls_that_loses_clients() {
        for (muster, is_https, clients, words) in [
            ([Off, Off], false, &[false][..], &[][..]),
            ([Optional, Optional], false, &[false, true], &[]),
            ([Required, Required], true, &[true], &[]),
            (
                [Required, Required],
                false,
                &[],
                &["http_plaintext_too", "grpc_plaintext_too"],
            ),
            ([Required, Required], true, &[false], &["grpc_plaintext_too"]),
            ([Required, Mutual], true, &[true], &["client_authority"]),
            ([Off, Off], false, &[true], &["tls.certificate"]),
        ] {
            let notes = super::tls_notes(muster, [is_https; 2], clients);
            assert!(
                notes.len() == words.len() && notes.iter().zip(words).all(|(note, word)| note.contains(word)),
                "{notes:?}"
            );
        }
    }
}
