//! Declares a section of the settings with its defaults and its documentation.

/// A key of a section, for `docs/reference/settings.md`.
pub(crate) struct Field {
    pub(crate) name: &'static str,
    /// The lines of the doc comment.
    pub(crate) about: &'static [&'static str],
}

/// Declares a section as a struct, with a default for each field. The doc comments also become the page
/// `docs/reference/settings.md`.
macro_rules! section {
    (
        $(#[doc = $about:literal])*
        $name:ident { $( $(#[doc = $doc:literal])* $field:ident: $type:ty = $default:expr, )* }
    ) => {
        $(#[doc = $about])*
        #[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
        #[serde(default, deny_unknown_fields)]
        pub struct $name {
            $( $(#[doc = $doc])* pub $field: $type, )*
        }

        impl Default for $name {
            fn default() -> Self {
                Self { $( $field: $default, )* }
            }
        }

        impl $name {
            pub(super) const ABOUT: &'static [&'static str] = &[$($about),*];
            pub(super) const FIELDS: &'static [$crate::settings::section::Field] = &[
                $( $crate::settings::section::Field { name: stringify!($field), about: &[$($doc),*] }, )*
            ];
        }
    };
}

pub(super) use section;
