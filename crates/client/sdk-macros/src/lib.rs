//! The attribute `#[service_client]`, which `muster_sdk` re-exports.
//!
//! [`method`] reads the methods of the trait, with [`path`] for the paths. [`client`] writes the client. The client only
//! uses what `muster_sdk::typed` contains, so the code that all clients share is there and not in each expansion.

#![warn(missing_docs)]

mod client;
mod method;
mod path;

use proc_macro::TokenStream;

/// `muster_sdk` re-exports this attribute, which generates a client from a trait.
///
/// The trait stays as it is, except that its futures are `Send`. A test can implement it with plain `async fn`.
///
/// # Arguments
///
/// | argument | meaning |
/// | --- | --- |
/// | `name = "user"` | the name of the service in the registry |
/// | `group = "PAYMENT"` | its group. The default is `DEFAULT_GROUP` |
/// | `path = "/users"` | what the paths of all methods start with |
///
/// # Attributes of methods
///
/// | attribute | meaning |
/// | --- | --- |
/// | `#[get("/{id}")]` | the HTTP method and the path. Also `head`, `post`, `put`, `patch`, `delete` and `options`. Each name in braces is an argument of the method, which is percent-encoded |
/// | `#[timeout = "300ms"]` | the longest time for the call with all its attempts, in `ms` or `s` |
/// | `#[idempotent]` | the call may be sent again after a failure, although its HTTP method does not promise that |
/// | `#[cache]` | equal calls in one `RequestScope` are sent once |
/// | `#[fallback = "NoUsers"]` | a value that implements the trait. It answers if the service cannot |
/// | `#[fallback_fn = "no_user"]` | the same for one method: an `async fn` with its arguments, except `&self`, and its result |
///
/// # Attributes of arguments
///
/// | attribute | the argument is |
/// | --- | --- |
/// | `#[query]`, `#[query = "page-size"]` | a parameter of the query. `None` leaves it out, and a list repeats it. A struct or a map gives one parameter for each field |
/// | `#[header]`, `#[header = "X-Tenant"]` | a header. `None` leaves it out |
/// | `#[json]` | the body, as JSON |
/// | `#[form]` | the body, as a form |
/// | `#[body]` | the body, as bytes or text |
///
/// # Results
///
/// A method returns `Result<T, E>`, where `E` is `CallError` or can be made from it. `T` says how the answer is read:
///
/// | type | meaning |
/// | --- | --- |
/// | `()` | only the status counts |
/// | `String` | text. An alias of it, such as `UserId`, also takes a string in JSON |
/// | `Bytes` | bytes |
/// | `Vec<u8>` | bytes, or the numbers of a list in JSON |
/// | `http::Response<Body>` | the whole answer, whatever its status is. The body is a stream |
/// | `Option<T>` | `None` if the status is 404 or 204, or the JSON is `null` |
/// | any other | JSON |
///
/// Aliases count as the types that they stand for. `Vec<u8>` and aliases of `String` take JSON only if `Content-Type` names no other format.
///
/// Any status other than 2xx is an error. So is an answer of more than 16 MiB (`CallError::BodyTooLarge`): read it as a stream, from
/// `http::Response<Body>`.
#[proc_macro_attribute]
pub fn service_client(arguments: TokenStream, item: TokenStream) -> TokenStream {
    client::expand(arguments.into(), item.into()).into()
}
