//! An uploaded zip or dump, and the field for its encoding.

use crate::html::Texts;
use maud::{Html, html};
use muster_config_files::{Bundle, Dialect, Hints, Limits, read_as};
use muster_model::{ErrorKind, ErrorMessage, HasKind};

/// Reads a zip or a dump, with the texts of the form's fields `dialect` and `encoding`.
pub(super) fn read_upload(file: &[u8], dialect: &str, encoding: &str) -> Result<Bundle, ErrorMessage> {
    let encoding = Some(encoding.trim()).filter(|label| !label.is_empty()).map(str::parse);
    let hints = Hints {
        dialect: Dialect::named(dialect),
        encoding: encoding
            .transpose()
            .map_err(|error| ErrorKind::UnknownEncoding.with(format!("{error}")))?,
    };
    read_as(file, Limits::UPLOAD, hints).map_err(|error| error.to_message())
}

pub(super) fn encoding_field(texts: Texts, value: &str) -> Html {
    html! { label { b { (texts.encoding()) }
        input name="encoding" value=(value) placeholder="UTF-8" autocomplete="off" spellcheck="false";
        small { (texts.encoding_is()) }
    } }
}
