//! The attribute `#[service_client]`, which `muster_sdk` re-exports.
//!
//! [`method`] parses the methods of the trait, and [`path`] their URL paths. [`client`] generates the client. The generated code calls
//! `muster_sdk::typed` for everything that all clients share, which keeps each expansion small.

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
/// | `path = "/users"` | the prefix of the paths of all methods |
///
/// # Attributes of methods
///
/// | attribute | meaning |
/// | --- | --- |
/// | `#[get("/{id}")]` | the HTTP method and the path. Also `head`, `post`, `put`, `patch`, `delete` and `options`. Each name in braces is an argument of the method, which is percent-encoded |
/// | `#[timeout = "300ms"]` | the longest time for the call with all its attempts, in `ms` or `s` |
/// | `#[idempotent]` | the call may be sent again after a failure, although its HTTP method does not promise that |
/// | `#[cache]` | equal calls in one `RequestScope` are sent once |
/// | `#[fallback = "NoUsers"]` | a value that implements the trait. Its method is called when a call to the service fails |
/// | `#[fallback_fn = "no_user"]` | the fallback of one method: an `async fn` with the same arguments, except `&self`, and result |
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
/// A type alias is read like the type that it stands for. `Vec<u8>` and aliases of `String` are parsed as JSON only if `Content-Type` names
/// no other format.
///
/// Any status other than 2xx is an error. A response body of more than 16 MiB fails with `CallError::BodyTooLarge`. To read a larger body,
/// return `http::Response<Body>` and read its stream.
#[proc_macro_attribute]
pub fn service_client(arguments: TokenStream, item: TokenStream) -> TokenStream {
    client::expand(arguments.into(), item.into()).into()
}
