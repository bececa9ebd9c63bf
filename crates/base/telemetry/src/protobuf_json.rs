//! Reads the fields of protobuf messages that are sent as JSON.

use crate::zipkin::Text;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer};

/// The values of SkyWalking's enums `SpanType` and `SpanLayer`, which its agents send by name.
const ENUMS: [&[&str]; 2] = [
    &["Entry", "Exit", "Local"],
    &["Unknown", "Database", "RPCFramework", "Http", "MQ", "Cache", "FAAS"],
];

/// The type of a field in the JSON of protobuf.
pub trait Field: Default {
    type Sent: DeserializeOwned;

    fn read(sent: Self::Sent) -> Option<Self>;
}

/// Reads a field. `null` is the same as a missing one, and numbers can be strings.
pub fn lenient<'de, T: Field, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
    let read = Option::deserialize(deserializer)?.map_or_else(|| Some(T::default()), T::read);
    read.ok_or_else(|| D::Error::custom("a value does not fit the type of its field"))
}

macro_rules! scalars {
    ($($kind:ty: $read:expr;)*) => {
        $(impl Field for $kind {
            type Sent = Text;

            fn read(sent: Text) -> Option<Self> {
                ($read)(sent)
            }
        })*
    };
}

scalars! {
    String: |sent: Text| Some(sent.0);
    bool: |sent: Text| sent.0.parse().ok();
    f64: |sent: Text| sent.0.parse().ok();
    i64: |sent: Text| sent.whole();
    u64: |sent: Text| sent.whole()?.try_into().ok();
    u32: |sent: Text| sent.whole()?.try_into().ok();
    i32: |sent: Text| sent.whole().or_else(|| by_name(&sent.0))?.try_into().ok();
}

fn by_name(name: &str) -> Option<i64> {
    let place = |names: &&[&str]| names.iter().position(|known| known.eq_ignore_ascii_case(name));
    ENUMS.iter().find_map(place)?.try_into().ok()
}

impl<T: Field> Field for Option<T> {
    type Sent = T::Sent;

    fn read(sent: T::Sent) -> Option<Self> {
        T::read(sent).map(Some)
    }
}

impl<T: DeserializeOwned> Field for Vec<T> {
    type Sent = Self;

    fn read(sent: Self) -> Option<Self> {
        Some(sent)
    }
}
