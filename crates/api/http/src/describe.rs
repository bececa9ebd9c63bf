//! Derives the description of an endpoint from the types of its handler, with `schemars`.

use axum::extract::{Extension, Path, Query, State};
use axum::response::Response;
use bytes::Bytes;
use hyper::{HeaderMap, Method, StatusCode, Uri};
use muster_wire::{Parameter, ParameterPlace};
use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value};
use std::any::TypeId;
use std::collections::BTreeMap;
use std::sync::{PoisonError, RwLock};

/// What the types of a handler say about its endpoint.
#[derive(Debug, Default)]
pub struct Description {
    pub(crate) parameters: Vec<Parameter>,
    /// The fields of the handler's `Params`, `Query` and `Path`, with their schemas.
    pub(crate) fields: Vec<(Parameter, Value)>,
    /// The schema of a JSON request.
    pub(crate) body: Option<Value>,
    /// The schema of a JSON answer.
    pub(crate) answer: Option<Value>,
    /// The named schemas to which `answer` refers.
    pub(crate) schemas: Map<String, Value>,
}

/// An argument of a handler. An extractor that the OpenAPI document need not mention has an empty implementation.
pub trait Describe {
    /// Whether it needs the body as it was sent, and not only the parameters of a form.
    const READS_BODY: bool = false;

    /// Adds what this type reads from a request.
    fn describe(_description: &mut Description) {}
}

impl<T> Describe for State<T> {}
impl<T> Describe for Extension<T> {}
impl Describe for HeaderMap {}
impl Describe for Method {}
impl Describe for Uri {}

impl Describe for Bytes {
    const READS_BODY: bool = true;
}

impl<T: JsonSchema> Describe for Query<T> {
    fn describe(description: &mut Description) {
        description.takes_fields::<T>();
    }
}

/// `T` is a struct, so that the parameters have names and comments.
impl<T: JsonSchema> Describe for Path<T> {
    fn describe(description: &mut Description) {
        let before = description.parameters.len();
        description.takes_fields::<T>();
        for parameter in &mut description.parameters[before..] {
            parameter.place = ParameterPlace::Path;
        }
    }
}

impl<T: JsonSchema> Describe for axum::Json<T> {
    const READS_BODY: bool = true;

    fn describe(description: &mut Description) {
        description.body = Some(inlined::<T>(SchemaSettings::draft2020_12().for_deserialize()));
    }
}

/// The result of a handler. If its type says nothing, [`Endpoint::answers`](crate::endpoint::Endpoint::answers) describes it.
pub trait DescribeAnswer {
    fn describe(_description: &mut Description) {}
}

impl DescribeAnswer for () {}
impl DescribeAnswer for Response {}
impl DescribeAnswer for StatusCode {}
impl DescribeAnswer for String {}

impl<T: JsonSchema> DescribeAnswer for axum::Json<T> {
    fn describe(description: &mut Description) {
        description.answers::<T>();
    }
}

impl<T: DescribeAnswer, E> DescribeAnswer for Result<T, E> {
    fn describe(description: &mut Description) {
        T::describe(description);
    }
}

/// An answer with headers.
impl<Headers, T: DescribeAnswer> DescribeAnswer for (Headers, T) {
    fn describe(description: &mut Description) {
        T::describe(description);
    }
}

/// An async function whose arguments and result describe themselves.
#[diagnostic::on_unimplemented(
    note = "each argument of a handler needs `Describe`, and its result `DescribeAnswer`",
    note = "the types in `Json`, `Params`, `Query` and `Path` need `#[derive(JsonSchema)]`"
)]
pub trait Signature<Args>: 'static {
    const READS_BODY: bool;

    fn description() -> Description;
}

macro_rules! signatures {
    ($(($($argument:ident),*))+) => {$(
        impl<F, Fut, $($argument: Describe),*> Signature<($($argument,)*)> for F
        where
            F: FnOnce($($argument),*) -> Fut + 'static,
            Fut: Future<Output: DescribeAnswer>,
        {
            const READS_BODY: bool = false $(|| $argument::READS_BODY)*;

            fn description() -> Description {
                let mut description = Description::default();
                $($argument::describe(&mut description);)*
                Fut::Output::describe(&mut description);
                description
            }
        }
    )+};
}

signatures!(()(A)(A, B)(A, B, C)(A, B, C, D)(A, B, C, D, E)(A, B, C, D, E, G)(
    A, B, C, D, E, G, H
)(A, B, C, D, E, G, H, I));

/// Returns the description of a handler. It is derived at the first call, and kept as long as the program runs.
pub(crate) fn description_of<H: Signature<Args>, Args>() -> &'static Description {
    kept(TypeId::of::<H>(), H::description)
}

/// The same for a form that a handler parses itself.
pub(crate) fn description_of_fields<T: JsonSchema + 'static>() -> &'static Description {
    kept(TypeId::of::<T>(), || {
        let mut description = Description::default();
        description.takes_fields::<T>();
        description
    })
}

fn kept(handler: TypeId, derive: fn() -> Description) -> &'static Description {
    static KEPT: RwLock<BTreeMap<TypeId, &Description>> = RwLock::new(BTreeMap::new());
    if let Some(description) = KEPT.read().unwrap_or_else(PoisonError::into_inner).get(&handler) {
        return description;
    }
    let mut kept = KEPT.write().unwrap_or_else(PoisonError::into_inner);
    kept.entry(handler).or_insert_with(|| Box::leak(Box::new(derive())))
}

impl Description {
    /// Adds parameters that an extractor reads from the form by itself.
    pub fn takes(&mut self, parameters: &[Parameter]) {
        self.parameters.extend(parameters);
    }

    /// Adds the fields of `T` as parameters.
    pub(crate) fn takes_fields<T: JsonSchema>(&mut self) {
        let schema = inlined::<T>(SchemaSettings::draft2020_12().for_deserialize());
        let required = schema["required"].as_array();
        for (name, field) in schema["properties"].as_object().into_iter().flatten() {
            let is_required = required.is_some_and(|required| required.contains(&name.as_str().into()));
            let parameter = parameter(name, field, is_required);
            self.parameters.push(parameter);
            self.fields.push((parameter, field.clone()));
        }
    }

    /// Sets the answer to `T` as JSON.
    fn answers<T: JsonSchema>(&mut self) {
        let mut settings = SchemaSettings::draft2020_12().for_serialize();
        settings.definitions_path = "/components/schemas".into();
        let mut generator = settings.into_generator();
        self.answer = Some(generator.subschema_for::<T>().to_value());
        self.schemas = generator.take_definitions(true);
    }
}

/// The schema of an answer, without references to other schemas.
pub fn schema_of<T: JsonSchema>() -> Value {
    inlined::<T>(SchemaSettings::draft2020_12().for_serialize())
}

fn inlined<T: JsonSchema>(mut settings: SchemaSettings) -> Value {
    settings.inline_subschemas = true;
    settings.into_generator().subschema_for::<T>().to_value()
}

/// Converts the schema of a field. The texts are leaked: this happens once for each endpoint of the program.
fn parameter(name: &str, schema: &Value, is_required: bool) -> Parameter {
    let is = |kind: &str| match &schema["type"] {
        Value::Array(kinds) => kinds.contains(&kind.into()),
        one => one == kind,
    };
    let new = match () {
        () if is("integer") => Parameter::integer,
        () if is("number") => Parameter::number,
        () if is("boolean") => Parameter::flag,
        () if schema["contentMediaType"] == "application/json" => Parameter::json,
        () => Parameter::text,
    };
    let summary = schema["description"].as_str().unwrap_or_default();
    let summary = summary.trim_end_matches('.').replace('\n', " ");
    let parameter = new(name.to_owned().leak(), summary.leak());
    match &schema["default"] {
        _ if is_required => parameter.required(),
        Value::Null => parameter,
        Value::String(text) if text.is_empty() => parameter,
        Value::String(text) => parameter.or(text.clone().leak()),
        other => parameter.or(other.to_string().leak()),
    }
}
