//! Chooses by the types of a method how its answer is read, and whether a header can be missing.
//!
//! A macro sees only how a type is spelled. So generated code calls a method that exists for some types only. For other types, the compiler
//! follows `Deref` to the next struct, which has the method for more types.

use super::answer::{
    Binary, BinaryOrJson, Json, Nothing, Optional, OptionalJson, OptionalTextOrJson, Text, TextOrJson, Whole,
};
use bytes::Bytes;
use http::Response;
use muster_calls::Body;
use std::marker::PhantomData;
use std::ops::Deref;

/// What a method of a client returns.
#[diagnostic::on_unimplemented(message = "a method of a client returns `Result<T, CallError>`")]
pub trait Returned {
    type Value;
}

impl<T, E> Returned for Result<T, E> {
    type Value = T;
}

/// Stands for an [`Answer`](super::Answer).
pub struct Reader<A>(PhantomData<fn() -> A>);

/// Has a reader for the types that are not JSON. `IS_ALIAS` says that the method does not write `String`.
pub struct Special<T, const IS_ALIAS: bool>(AnyOption<T>);
/// Has a reader for each `Option`.
pub struct AnyOption<T>(AnyValue<T>);
/// Has a reader for each type.
pub struct AnyValue<T>(PhantomData<fn() -> T>);

/// Returns what has the method `reader` for a method that returns `R`.
pub fn returning<R: Returned, const IS_ALIAS: bool>() -> Special<R::Value, IS_ALIAS> {
    Special(AnyOption(AnyValue(PhantomData)))
}

/// Adds the method `reader` for each of these types.
macro_rules! special {
    ($is_alias:literal: $($value:ty => $answer:ty),*) => {$(
        impl Special<$value, $is_alias> {
            pub fn reader(&self) -> Reader<$answer> {
                Reader(PhantomData)
            }
        }
    )*};
    ($($value:ty => $answer:ty),*) => {
        special!(true: $($value => $answer),*);
        special!(false: $($value => $answer),*);
    };
}

special!(() => Nothing, Option<()> => Optional<Nothing>);
special!(Bytes => Binary, Option<Bytes> => Optional<Binary>);
special!(Vec<u8> => BinaryOrJson, Option<Vec<u8>> => Optional<BinaryOrJson>);
special!(Response<Body> => Whole, Option<Response<Body>> => Optional<Whole>);
special!(false: String => Text, Option<String> => Optional<Text>);
special!(true: String => TextOrJson, Option<String> => OptionalTextOrJson);

impl<T, const IS_ALIAS: bool> Deref for Special<T, IS_ALIAS> {
    type Target = AnyOption<T>;

    fn deref(&self) -> &AnyOption<T> {
        &self.0
    }
}

impl<T> AnyOption<Option<T>> {
    pub fn reader(&self) -> Reader<OptionalJson<T>> {
        Reader(PhantomData)
    }
}

impl<T> Deref for AnyOption<T> {
    type Target = AnyValue<T>;

    fn deref(&self) -> &AnyValue<T> {
        &self.0
    }
}

impl<T> AnyValue<T> {
    pub fn reader(&self) -> Reader<Json<T>> {
        Reader(PhantomData)
    }
}

/// The argument for a header. It has the value of an `Option`.
pub struct Header<'a, T>(AnyHeader<'a, T>);
/// Has the value of each type.
pub struct AnyHeader<'a, T>(&'a T);

impl<'a, T> Header<'a, T> {
    pub fn new(argument: &'a T) -> Self {
        Self(AnyHeader(argument))
    }
}

impl<'a, T> Header<'a, Option<T>> {
    pub fn value(&self) -> Option<&'a T> {
        self.0.0.as_ref()
    }
}

impl<'a, T> Deref for Header<'a, T> {
    type Target = AnyHeader<'a, T>;

    fn deref(&self) -> &AnyHeader<'a, T> {
        &self.0
    }
}

impl<'a, T> AnyHeader<'a, T> {
    pub fn value(&self) -> Option<&'a T> {
        Some(self.0)
    }
}
