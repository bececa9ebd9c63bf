//! The page that shows how far the migration from Nacos or Eureka is.

mod handlers;
pub(crate) mod routes;
mod texts;
mod view;
