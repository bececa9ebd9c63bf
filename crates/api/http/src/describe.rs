//! Derives the description of an endpoint from the types of its handler, with `schemars`.

use muster_wire::Parameter;
use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value};

/// What the types of a handler say about its endpoint.
#[derive(Debug, Default)]
pub struct Description {
    pub(crate) parameters: Vec<Parameter>,
    /// The fields of the handler's [`Params`](crate::extract::Params), with their schemas.
    pub(crate) fields: Vec<(Parameter, Value)>,
    /// The schema of a JSON answer.
    pub(crate) answer: Option<Value>,
    /// The named schemas to which `answer` refers.
    pub(crate) schemas: Map<String, Value>,
}

/// An argument or the result of a handler.
pub trait Describe {
    /// Adds what this type reads from a request, or writes into a response.
    fn describe(_description: &mut Description) {}
}

impl<T: Describe, E> Describe for Result<T, E> {
    fn describe(description: &mut Description) {
        T::describe(description);
    }
}

/// An async function whose arguments and result describe themselves.
pub trait Signature<Args> {
    fn description(&self) -> Description;
}

macro_rules! signatures {
    ($(($($argument:ident),+))+) => {$(
        impl<F, Fut, $($argument: Describe),+> Signature<($($argument,)+)> for F
        where
            F: FnOnce($($argument),+) -> Fut,
            Fut: Future<Output: Describe>,
        {
            fn description(&self) -> Description {
                let mut description = Description::default();
                $($argument::describe(&mut description);)+
                Fut::Output::describe(&mut description);
                description
            }
        }
    )+};
}

signatures!((A)(A, B)(A, B, C)(A, B, C, D)(A, B, C, D, E)(A, B, C, D, E, G));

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
    pub fn answers<T: JsonSchema>(&mut self) {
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
