//! Reads a form with a file, as browsers and `curl -F` send it.

use bytes::Bytes;
use futures_util::stream;
use hyper::header::{self, HeaderMap};
use muster_wire::{Form, Refusal};
use std::convert::Infallible;

/// A body of the type `multipart/form-data`.
pub(crate) struct Upload {
    /// The other parts, encoded as a usual form. For the file, it has its name.
    pub(crate) fields: Bytes,
    /// The first part that has a file name, or is called `file`.
    pub(crate) file: Bytes,
}

/// Returns `None` if the body has another type.
pub(crate) async fn read(headers: &HeaderMap, body: Bytes) -> Option<Result<Upload, Refusal>> {
    let boundary = multer::parse_boundary(headers.get(header::CONTENT_TYPE)?.to_str().ok()?).ok()?;
    let parts = multer::Multipart::new(stream::iter([Ok::<_, Infallible>(body)]), boundary);
    let refusal = |error: multer::Error| Refusal::Text(format!("the multipart body is not valid: {error}"));
    Some(split(parts).await.map_err(refusal))
}

async fn split(mut parts: multer::Multipart<'_>) -> multer::Result<Upload> {
    let (mut fields, mut file) = (Vec::new(), None);
    while fields.len() < Form::PAIRS_MAX
        && let Some(part) = parts.next_field().await?
    {
        let name = part.name().unwrap_or_default().to_owned();
        let file_name = part
            .file_name()
            .map(str::to_owned)
            .or((name == "file").then(String::new));
        let content = part.bytes().await?;
        let value = match file_name {
            Some(file_name) => {
                file.get_or_insert(content);
                file_name
            }
            None => String::from_utf8_lossy(&content).into_owned(),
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

#[cfg(test)]
mod tests {
    use super::*;

    const BODY: &str = "--b\r\nContent-Disposition: form-data; name=\"policy\"\r\n\r\na&b\r\n\
        --b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"x.zip\"\r\n\r\nPK\r\n\r\n--b--\r\n";

    async fn of(content_type: &str, body: &'static str) -> Option<Result<Upload, Refusal>> {
        let headers = HeaderMap::from_iter([(header::CONTENT_TYPE, content_type.parse().unwrap())]);
        read(&headers, body.into()).await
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
