//! What the HTML of all pages shares: the frame, questions, notices, icons, formats and texts.

pub(crate) mod bars;
pub(crate) mod comparison;
pub(crate) mod format;
pub(crate) mod frame;
pub(crate) mod icons;
pub(crate) mod label;
pub(crate) mod notice;
pub(crate) mod number;
pub(crate) mod question;
mod reasons;
pub(crate) mod section;
pub(crate) mod switcher;
pub(crate) mod texts;

pub(crate) use texts::Texts;

/// Returns the length of `html`. maud shows its text only to its owner, so this copies it.
pub(crate) fn bytes_in(html: &maud::Html) -> usize {
    html.clone().into_string().len()
}
