//! Exports the selected configurations as a zip file.

use super::selection::selected;
use crate::request::key::namespace;
use crate::request::visit::Visit;
use hyper::header::{self, HeaderValue};
use muster_config_files::{Item, ZipFormat, stamped, write_zip};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::HasKind;
use muster_wire::Refusal;

pub(crate) async fn zip(call: Visit) -> Result<Reply, Failure> {
    let namespace = namespace(&call.form)?;
    let pack = || {
        let items = selected(&call, &namespace)?
            .into_iter()
            .map(|(key, entry)| Item::new(key, entry.draft()));
        let zip = write_zip(items, ZipFormat::New).map_err(|error| Refusal::Rule(error.to_message()))?;
        Ok(stamped(zip, &call.configs.cluster_id().unwrap_or_default(), &namespace))
    };
    let zip = call.server.budget.export(&call.context, pack).await?;
    let name: String = namespace
        .as_str()
        .chars()
        .filter(|it| it.is_ascii_alphanumeric() || "-_".contains(*it))
        .collect();
    let file = HeaderValue::from_bytes(format!("attachment; filename=\"configs-{name}.zip\"").as_bytes())
        .map_err(|error| Refusal::Text(error.to_string()))?;
    let reply = Reply::of_type("application/zip", zip);
    Ok(reply.with_header(header::CONTENT_DISPOSITION, file).not_cached())
}
