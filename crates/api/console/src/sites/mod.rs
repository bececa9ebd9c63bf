//! The page that shows the other sites.

mod page;
mod texts;

pub(crate) use page::routes;
