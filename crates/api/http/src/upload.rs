//! Reads a multipart form, as browsers, PHP and `curl -F` send it.

use crate::endpoint::BodyKind;
use bytes::Bytes;
use futures_util::stream;
use hyper::header::{self, HeaderMap};
use muster_wire::{Form, Refusal};
use std::convert::Infallible;
use std::fmt::Display;

/// A body of the type `multipart/form-data`.
pub(crate) struct Upload {
    /// The parts, encoded as a usual form. For the file, it has its name.
    pub(crate) fields: Bytes,
    /// For [`BodyKind::FormOrFile`]: the part that is called `file`, or that has a file name and is no parameter.
    pub(crate) file: Bytes,
}

/// Whether the body has this media type, whatever its parameters are.
pub(crate) fn has_type(headers: &HeaderMap, media_type: &str) -> bool {
    let sent = headers.get(header::CONTENT_TYPE);
    let start = sent.and_then(|sent| sent.as_bytes().get(..media_type.len()));
    start.is_some_and(|start| start.eq_ignore_ascii_case(media_type.as_bytes()))
}

/// Refuses text beyond ASCII in a form that declares another charset than UTF-8. Some words in GBK are valid UTF-8 too.
pub(crate) fn check_charset(headers: &HeaderMap, form: &Form<'_>) -> Result<(), Refusal> {
    let header = |name: &str| {
        headers
            .get(name)
            .and_then(|sent| sent.to_str().ok())
            .unwrap_or_default()
    };
    let Some((_, charset)) = header("content-type").split_once("charset=") else {
        return Ok(());
    };
    let charset = charset.split(';').next().unwrap_or_default().trim_matches(['"', ' ']);
    // Many libraries declare Latin-1 by default, and old clients for Node and Go declare GBK, whatever they send.
    let is_utf8 = ["utf-8", "utf8", "iso-8859-1"]
        .iter()
        .any(|it| charset.eq_ignore_ascii_case(it))
        || ["nodejs-", "Nacos-go-Client"]
            .iter()
            .any(|it| header("client-version").starts_with(it));
    match is_utf8 || form.iter().all(|(_, value)| value.is_ascii()) {
        true => Ok(()),
        false => Err(Refusal::Text(
            "the form declares another charset; send it in UTF-8".to_owned(),
        )),
    }
}

pub(crate) fn is_multipart(headers: &HeaderMap) -> bool {
    has_type(headers, "multipart/form-data")
}

/// Splits a body for which [`is_multipart`] holds. A file that is sent for one of the endpoint's `parameters` is its value, as in
/// `curl -F content=@app.yaml`.
pub(crate) async fn read(
    headers: &HeaderMap,
    body: Bytes,
    kind: BodyKind,
    parameters: Vec<&'static str>,
) -> Result<Upload, Refusal> {
    let content_type = headers.get(header::CONTENT_TYPE).and_then(|sent| sent.to_str().ok());
    let boundary = multer::parse_boundary(content_type.unwrap_or("")).map_err(invalid)?;
    let mut parts = multer::Multipart::new(stream::iter([Ok::<_, Infallible>(body)]), boundary);
    let (mut fields, mut file) = (Vec::new(), None);
    // One more makes the form refuse the request.
    while fields.len() <= Form::PAIRS_MAX
        && let Some(part) = parts.next_field().await.map_err(invalid)?
    {
        let name = part.name().unwrap_or_default().to_owned();
        let is_other_file = part.file_name().is_some() && parameters.iter().all(|known| *known != name);
        let is_file = kind == BodyKind::FormOrFile && (name == "file" || is_other_file);
        let file_name = is_file.then(|| part.file_name().unwrap_or_default().to_owned());
        let content = part.bytes().await.map_err(invalid)?;
        let value = match file_name {
            Some(file_name) => {
                // Browsers send an empty part for a field in which no file was chosen.
                if !content.is_empty() && file.replace(content).is_some() {
                    return Err(invalid("it has more than one file"));
                }
                file_name
            }
            // A file in another encoding would be stored with replacement characters.
            None => {
                String::from_utf8(content.into()).map_err(|_| invalid(format!("the part {name:?} is not UTF-8")))?
            }
        };
        fields.push((name, value));
    }
    let fields = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(fields)
        .finish();
    Ok(Upload {
        fields: fields.into(),
        file: file.unwrap_or_default(),
    })
}

fn invalid(reason: impl Display) -> Refusal {
    Refusal::Text(format!("the multipart body is not valid: {reason}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const BODY: &str = "--b\r\nContent-Disposition: form-data; name=\"policy\"\r\n\r\na&b\r\n\
        --b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"x.zip\"\r\n\r\nPK\r\n\r\n--b--\r\n";

    async fn of(content_type: &str, body: &'static str) -> Option<Result<Upload, Refusal>> {
        let headers = HeaderMap::from_iter([(header::CONTENT_TYPE, content_type.parse().unwrap())]);
        match is_multipart(&headers) {
            true => Some(read(&headers, body.into(), BodyKind::FormOrFile, Vec::new()).await),
            false => None,
        }
    }

    #[tokio::test]
    async fn the_file_is_kept_apart_from_the_fields() {
        let upload = of("multipart/form-data; boundary=b", BODY).await.unwrap().unwrap();
        assert_eq!(upload.fields, "policy=a%26b&file=x.zip");
        assert_eq!(upload.file, "PK\r\n");
    }

    #[tokio::test]
    async fn a_body_that_is_broken_off_is_refused_and_another_type_is_no_upload() {
        assert!(
            of("multipart/form-data; boundary=b", &BODY[..130])
                .await
                .unwrap()
                .is_err()
        );
        assert!(of("application/x-www-form-urlencoded", BODY).await.is_none());
    }
}
