//! Writes options, results and lists in the log lines of openraft.
//!
//! Replaces the crate of the same name on crates.io (`[patch.crates-io]`). That one can also write dates, and for this builds
//! `chrono-tz`, the time zones of the whole world. openraft uses only what is here.

use std::collections::BTreeSet;
use std::fmt::{self, Display, Formatter};

/// Lists longer than this are written without their middle.
const ITEMS_MAX: usize = 5;

/// Writes `value` with `write`, of a list at most `max` items.
pub struct Shown<'a, T: ?Sized> {
    value: &'a T,
    max: usize,
    write: fn(&T, usize, &mut Formatter<'_>) -> fmt::Result,
}

impl<T: ?Sized> Display for Shown<'_, T> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        (self.write)(self.value, self.max, f)
    }
}

pub trait DisplayOptionExt<'a, T: Display> {
    fn display(&'a self) -> Shown<'a, Option<T>>;
}

impl<'a, T: Display> DisplayOptionExt<'a, T> for Option<T> {
    fn display(&'a self) -> Shown<'a, Option<T>> {
        let write = |value: &Option<T>, _, f: &mut Formatter<'_>| match value {
            Some(value) => value.fmt(f),
            None => f.write_str("None"),
        };
        Shown {
            value: self,
            max: 1,
            write,
        }
    }
}

pub trait DisplayResultExt<'a, T: Display, E: Display> {
    fn display(&'a self) -> Shown<'a, Result<T, E>>;
}

impl<'a, T: Display, E: Display> DisplayResultExt<'a, T, E> for Result<T, E> {
    fn display(&'a self) -> Shown<'a, Result<T, E>> {
        let write = |value: &Result<T, E>, _, f: &mut Formatter<'_>| match value {
            Ok(value) => write!(f, "Ok({value})"),
            Err(error) => write!(f, "Err({error})"),
        };
        Shown {
            value: self,
            max: 1,
            write,
        }
    }
}

pub trait DisplaySliceExt<'a, T: Display> {
    fn display(&'a self) -> Shown<'a, [T]> {
        self.display_n(ITEMS_MAX)
    }

    fn display_n(&'a self, max: usize) -> Shown<'a, [T]>;
}

impl<'a, T: Display> DisplaySliceExt<'a, T> for [T] {
    fn display_n(&'a self, max: usize) -> Shown<'a, [T]> {
        let write = |items: &[T], max, f: &mut Formatter<'_>| write_list(items.iter(), max, f);
        Shown {
            value: self,
            max,
            write,
        }
    }
}

pub trait DisplayBTreeSetExt<'a, T: Display> {
    fn display(&'a self) -> Shown<'a, BTreeSet<T>>;
}

impl<'a, T: Display> DisplayBTreeSetExt<'a, T> for BTreeSet<T> {
    fn display(&'a self) -> Shown<'a, BTreeSet<T>> {
        let write = |items: &BTreeSet<T>, max, f: &mut Formatter<'_>| write_list(items.iter(), max, f);
        Shown {
            value: self,
            max: ITEMS_MAX,
            write,
        }
    }
}

/// Writes the first items, `..` and the last if there are more than `max`.
fn write_list<T: Display>(items: impl ExactSizeIterator<Item = T>, max: usize, f: &mut Formatter<'_>) -> fmt::Result {
    let count = items.len();
    let mut before = "[";
    for (index, item) in items.enumerate() {
        if count <= max || index + 1 < max || index + 1 == count {
            write!(f, "{before}{item}")?;
        } else if index + 1 == max {
            write!(f, "{before}..")?;
        }
        before = ",";
    }
    f.write_str(if count == 0 { "[]" } else { "]" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lists_are_written_without_their_middle() {
        let items = [1, 2, 3, 4, 5, 6];
        assert_eq!(items.display().to_string(), "[1,2,3,4,..,6]");
        assert_eq!(items.display_n(6).to_string(), "[1,2,3,4,5,6]");
        assert_eq!(BTreeSet::<u8>::new().display().to_string(), "[]");
        assert_eq!(Some(1).display().to_string(), "1");
    }
}
