//! Extractors and responses for handlers that are written as usual in axum.
//!
//! ```ignore
//! async fn list(call: Authorized, Params(page): Params<Page>) -> Result<Json<ServicePage>, Failure>
//! ```
//!
//! axum's `State<Arc<T>>` gives the value of [`Api::with_state`](crate::api::Api::with_state).

use crate::call::Call;
use crate::describe::{Describe, Description};
use crate::failure::Failure;
use crate::reply::Reply;
use axum::body::Body;
use axum::extract::{FromRef, FromRequestParts};
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use hyper::http::request::Parts;
use muster_wire::{Form, Parameter, ParameterKind, Refusal};
use schemars::JsonSchema;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use std::any::Any;
use std::convert::Infallible;
use std::ops::Deref;
use std::sync::Arc;

pub use axum::extract::State;

/// A request that has passed the permission check of its endpoint, with the parts of the node. It is also the state from which all
/// other extractors read.
#[derive(Clone)]
pub struct Authorized {
    pub(crate) call: Arc<Call<'static>>,
    pub(crate) description: &'static Description,
}

impl Deref for Authorized {
    type Target = Call<'static>;

    fn deref(&self) -> &Self::Target {
        &self.call
    }
}

impl FromRequestParts<Authorized> for Authorized {
    type Rejection = Infallible;

    async fn from_request_parts(_: &mut Parts, call: &Authorized) -> Result<Self, Infallible> {
        Ok(call.clone())
    }
}

impl Describe for Authorized {}

impl<T: Any + Send + Sync> FromRef<Authorized> for Arc<T> {
    fn from_ref(call: &Authorized) -> Self {
        let state = Arc::clone(&*call.api_state);
        state.downcast().expect("the API has a state of this type")
    }
}

impl<T> Describe for State<T> {}

/// Parameters of path, query and form. The fields of `T` are texts, numbers, flags, or enums without data. A blank value counts as
/// absent. The comments of the fields describe the parameters.
pub struct Params<T>(pub T);

impl<T: DeserializeOwned> FromRequestParts<Authorized> for Params<T> {
    type Rejection = Failure;

    async fn from_request_parts(_: &mut Parts, call: &Authorized) -> Result<Self, Failure> {
        let fields = fields(call.description, &call.form)?;
        let parsed = serde_json::from_value(fields).map_err(|error| Refusal::Text(error.to_string()))?;
        Ok(Self(parsed))
    }
}

impl<T: JsonSchema> Describe for Params<T> {
    fn describe(description: &mut Description) {
        description.takes_fields::<T>();
    }
}

/// Reads the described fields, with the same rules and errors as all other parameters have.
fn fields(description: &Description, form: &Form<'_>) -> Result<Value, Refusal> {
    let mut fields = Map::new();
    for (parameter, schema) in &description.fields {
        if let Some(text) = parameter.read(form)? {
            fields.insert(parameter.name.to_owned(), value(parameter, schema, text, form)?);
        }
    }
    Ok(fields.into())
}

fn value(parameter: &Parameter, schema: &Value, text: &str, form: &Form<'_>) -> Result<Value, Refusal> {
    let trimmed = text.trim();
    let number = match (parameter.kind, schema["format"].as_str()) {
        (ParameterKind::Flag, _) => return Ok(parameter.truth(form)?.into()),
        (ParameterKind::Text | ParameterKind::Json, _) => return choice(parameter.name, schema, text),
        (ParameterKind::Number, _) => trimmed.parse().ok().and_then(serde_json::Number::from_f64),
        (ParameterKind::Integer, Some("int32")) => trimmed.parse::<i32>().ok().map(Into::into),
        (ParameterKind::Integer, Some("int64")) => trimmed.parse::<i64>().ok().map(Into::into),
        (ParameterKind::Integer, _) => trimmed.parse::<u64>().ok().map(Into::into),
    };
    let number = number.ok_or_else(|| Refusal::NotANumber(text.to_owned()))?;
    Ok(number.into())
}

/// Checks a text against the choices of its schema, if that has any.
fn choice(name: &str, schema: &Value, text: &str) -> Result<Value, Refusal> {
    let choices = schema["enum"].as_array().into_iter().flatten();
    let choices: Vec<&str> = choices.filter_map(Value::as_str).collect();
    match choices.split_last() {
        None => Ok(text.into()),
        Some(_) if choices.contains(&text.trim()) => Ok(text.trim().into()),
        Some((last, others)) => {
            let others = others.join(", ");
            Err(Refusal::Text(format!("{name} is {others} or {last}, not {text:?}")))
        }
    }
}

/// An answer in JSON.
pub struct Json<T>(pub T);

impl<T: Serialize> IntoResponse for Json<T> {
    fn into_response(self) -> Response {
        Reply::json(&self.0).into_response()
    }
}

impl<T: JsonSchema> Describe for Json<T> {
    fn describe(description: &mut Description) {
        description.answers::<T>();
    }
}

impl IntoResponse for Reply {
    fn into_response(self) -> Response {
        self.into_http().map(Body::new)
    }
}

/// Its row describes it, with [`Endpoint::answers`](crate::endpoint::Endpoint::answers).
impl Describe for Reply {}

impl Describe for StatusCode {}

/// Takes a failure to the guard, which writes it in the format of the API.
#[derive(Clone)]
struct Failed(Arc<Failure>);

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let mut response = StatusCode::INTERNAL_SERVER_ERROR.into_response();
        response.extensions_mut().insert(Failed(Arc::new(self)));
        response
    }
}

/// Returns what a handler has answered.
pub(crate) async fn outcome(mut response: Response) -> Result<Reply, Failure> {
    match response.extensions_mut().remove::<Failed>() {
        Some(Failed(failure)) => Err(Arc::into_inner(failure).unwrap_or(Failure::Panicked)),
        None => Ok(Reply::from_http(response).await),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Deserialize;
    use serde_json::json;

    #[derive(Deserialize, JsonSchema)]
    #[serde(rename_all = "lowercase")]
    enum Order {
        Up,
        Down,
    }

    #[derive(Deserialize, JsonSchema)]
    #[serde(rename_all = "camelCase")]
    #[expect(dead_code, reason = "only the schema is used")]
    struct Example {
        /// The name.
        name: String,
        page_no: Option<u64>,
        #[serde(default)]
        dry_run: bool,
        order: Option<Order>,
        weight: Option<f64>,
    }

    fn read(query: &str) -> Result<Value, String> {
        let mut description = Description::default();
        Params::<Example>::describe(&mut description);
        fields(&description, &Form::parse(query.as_bytes(), b"")).map_err(|refusal| refusal.to_string())
    }

    #[test]
    fn parameters_get_the_types_of_their_fields_and_blank_ones_are_absent() {
        assert_eq!(
            read("name=7&pageNo=+2&dryRun=On&order=up&weight="),
            Ok(json!({ "name": "7", "pageNo": 2, "dryRun": true, "order": "up" }))
        );
    }

    #[test]
    fn a_missing_or_wrong_parameter_is_refused() {
        for (query, error) in [
            ("name=+", "Required parameter 'name' type String is not present"),
            ("name=a&pageNo=-1", "For input string: \"-1\""),
            ("name=a&weight=NaN", "For input string: \"NaN\""),
            ("name=a&dryRun=maybe", "Invalid boolean value [maybe]"),
            ("name=a&order=left", "order is up or down, not \"left\""),
        ] {
            assert_eq!(read(query), Err(error.to_owned()));
        }
    }
}
