//! muster's own extractors and responses. Handlers use them beside those of axum.
//!
//! ```ignore
//! async fn list(State(admin): State<Arc<Admin>>, caller: Caller, Params(page): Params<Page>) -> Result<Json<Services>, Failure>
//! ```

use crate::code::Code;
use crate::describe::{Describe, DescribeAnswer, Description, description_of_fields};
use crate::failure::Failure;
use crate::reply::Reply;
use axum::body::Body;
use axum::extract::FromRequestParts;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use hyper::http::request::Parts;
use muster_naming::Context;
use muster_wire::{Form, Parameter, ParameterKind, Refusal};
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use std::ops::Deref;
use std::sync::Arc;

/// What the guard puts into the extensions of a request that has passed the permission check.
pub(crate) struct RequestContext {
    pub(crate) caller: Caller,
    pub(crate) form: Form<'static>,
    pub(crate) description: &'static Description,
}

fn checked(parts: &Parts) -> &Arc<RequestContext> {
    parts.extensions.get().expect("the guard is a layer of every route")
}

/// Who has sent the request. It has the permission of the endpoint. Pass `&caller` to the domain, which checks the permission for each
/// service and configuration.
#[derive(Clone)]
pub struct Caller {
    pub context: Context,
    /// The token that it has sent, also if the endpoint needs none.
    pub(crate) token: Option<String>,
}

impl Deref for Caller {
    type Target = Context;

    fn deref(&self) -> &Context {
        &self.context
    }
}

impl<S: Sync> FromRequestParts<S> for Caller {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Failure> {
        Ok(checked(parts).caller.clone())
    }
}

impl Describe for Caller {}

/// All parameters of path, query and form, as texts. [`Endpoint::takes`](crate::endpoint::Endpoint::takes) describes them.
#[derive(Clone)]
pub struct RawParams(Arc<RequestContext>);

impl RawParams {
    /// For other extractors.
    pub fn of(parts: &Parts) -> Self {
        Self(checked(parts).clone())
    }

    /// Reads the fields of `T` as [`Params`] does, but trims texts. It is for forms that people fill in: the handler can check permissions
    /// first, and can show the form again with the error.
    ///
    /// # Errors
    /// A required field is absent or blank, or a value has the wrong type.
    pub fn parse<T: DeserializeOwned + JsonSchema + 'static>(&self) -> Result<T, Refusal> {
        typed(trimmed_fields(description_of_fields::<T>(), self)?)
    }
}

impl Deref for RawParams {
    type Target = Form<'static>;

    fn deref(&self) -> &Form<'static> {
        &self.0.form
    }
}

impl<S: Sync> FromRequestParts<S> for RawParams {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Failure> {
        Ok(Self::of(parts))
    }
}

impl Describe for RawParams {}

/// Parameters of path, query and form. The fields of `T` are texts, numbers, flags, or enums without data. A blank value counts as
/// absent. The comments of the fields describe the parameters. Unlike axum's `Query`, it also reads a form, and has Nacos's error texts.
pub struct Params<T>(pub T);

impl<S: Sync, T: DeserializeOwned> FromRequestParts<S> for Params<T> {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Failure> {
        let checked = checked(parts);
        Ok(Self(typed(fields(checked.description, &checked.form)?)?))
    }
}

impl<T: JsonSchema> Describe for Params<T> {
    fn describe(description: &mut Description) {
        description.takes_fields::<T>();
    }
}

fn typed<T: DeserializeOwned>(fields: Value) -> Result<T, Refusal> {
    serde_json::from_value(fields).map_err(|error| Refusal::Text(error.to_string()))
}

fn trimmed_fields(description: &Description, form: &Form<'_>) -> Result<Value, Refusal> {
    let mut fields = fields(description, form).map_err(|refusal| match refusal {
        // People need not know the type that it has in Java.
        Refusal::Absent { name, .. } => Refusal::Required(name),
        other => other,
    })?;
    for value in fields.as_object_mut().into_iter().flat_map(Map::values_mut) {
        if let Value::String(text) = value {
            // As `Form::optional` does. Other spaces, such as U+3000, can be a part of a name.
            *text = text.trim_matches(|c: char| c <= ' ').to_owned();
        }
    }
    Ok(fields)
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

/// Marks a response that is already in the format of its API.
#[derive(Clone)]
struct Formatted;

impl IntoResponse for Reply {
    fn into_response(self) -> Response {
        let mut response = self.into_http().map(Body::new);
        if response.status().is_client_error() {
            response.extensions_mut().insert(Formatted);
        }
        response
    }
}

impl DescribeAnswer for Reply {}

/// Takes a failure to the guard, which writes it in the format of the API.
#[derive(Clone)]
struct FailureExtension(Arc<Failure>);

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let mut response = StatusCode::INTERNAL_SERVER_ERROR.into_response();
        response.extensions_mut().insert(FailureExtension(Arc::new(self)));
        response
    }
}

/// Returns what a handler has answered. axum's extractors refuse a request in plain text, which becomes a [`Failure`], too.
///
/// # Errors
/// That of the handler or of an extractor.
pub async fn outcome(mut response: Response) -> Result<Reply, Failure> {
    if let Some(FailureExtension(failure)) = response.extensions_mut().remove() {
        return Err(Arc::into_inner(failure).unwrap_or(Failure::Panicked));
    }
    let is_refusal = response.status().is_client_error() && response.extensions().get::<Formatted>().is_none();
    let reply = Reply::from_http(response).await;
    if !is_refusal || !reply.has_type("text/plain") {
        return Ok(reply);
    }
    let text = String::from_utf8_lossy(&reply.body).into_owned();
    Err(match reply.status {
        StatusCode::BAD_REQUEST | StatusCode::UNPROCESSABLE_ENTITY | StatusCode::UNSUPPORTED_MEDIA_TYPE => {
            Refusal::Text(text).into()
        }
        status => Failure::detailed(status, Code::ParameterIllegal, text),
    })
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
    fn the_texts_of_a_form_are_trimmed_and_a_blank_one_is_named() {
        let description = description_of_fields::<Example>();
        let read = |query: &str| trimmed_fields(description, &Form::parse(query.as_bytes(), b""));
        assert_eq!(read("name=+a+b+").unwrap()["name"], "a b");
        assert_eq!(read("name=a%E3%80%80").unwrap()["name"], "a\u{3000}");
        assert!(matches!(read("name=+"), Err(Refusal::Required("name"))));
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
