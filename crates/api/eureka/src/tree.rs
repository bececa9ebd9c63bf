//! One description of an answer, written as JSON or as XML.
//!
//! Eureka's two formats have the same members. A member `@name` of an object is an attribute in XML, and `$` is its text.

use crate::names;
use serde::ser::{Serialize, SerializeMap, SerializeSeq, Serializer};
use std::borrow::Cow;

/// How Java names an empty map. Clients drop it.
const EMPTY_MAP: &str = "java.util.Collections$EmptyMap";

#[derive(Debug)]
pub(crate) enum Node<'a> {
    Text(Cow<'a, str>),
    Number(u64),
    Object(Vec<(&'static str, Node<'a>)>),
    /// Pairs whose names come from clients.
    Map(Vec<(&'a str, &'a str)>),
    List(Vec<Node<'a>>),
}

impl<'a> Node<'a> {
    pub(crate) fn text(text: impl Into<Cow<'a, str>>) -> Self {
        Node::Text(text.into())
    }
}

impl Serialize for Node<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Node::Text(text) => serializer.serialize_str(text),
            Node::Number(number) => serializer.serialize_u64(*number),
            Node::Object(members) => {
                let mut map = serializer.serialize_map(Some(members.len()))?;
                for (name, member) in members {
                    map.serialize_entry(name, member)?;
                }
                map.end()
            }
            Node::Map(pairs) => {
                let mut map = serializer.serialize_map(Some(pairs.len().max(1)))?;
                if pairs.is_empty() {
                    map.serialize_entry("@class", EMPTY_MAP)?;
                }
                for (name, value) in pairs {
                    map.serialize_entry(name, value)?;
                }
                map.end()
            }
            Node::List(items) => {
                let mut list = serializer.serialize_seq(Some(items.len()))?;
                for item in items {
                    list.serialize_element(item)?;
                }
                list.end()
            }
        }
    }
}

/// Writes an element and what is in it, each element on a line of its own.
pub(crate) fn write_xml(out: &mut String, name: &str, node: &Node<'_>, depth: usize) {
    if let Node::List(items) = node {
        items.iter().for_each(|item| write_xml(out, name, item, depth));
        return;
    }
    indent(out, depth);
    out.push('<');
    out.push_str(name);
    match node {
        Node::Text(text) => {
            out.push('>');
            names::escape(out, text);
        }
        Node::Number(number) => {
            out.push('>');
            out.push_str(&number.to_string());
        }
        Node::Map(pairs) if pairs.is_empty() => {
            out.push_str(" class=\"");
            out.push_str(EMPTY_MAP);
            out.push_str("\"/>\n");
            return;
        }
        Node::Map(pairs) => {
            out.push_str(">\n");
            for (name, value) in pairs {
                write_xml(out, &names::element(name), &Node::text(*value), depth + 1);
            }
            indent(out, depth);
        }
        Node::Object(members) => {
            let attributes = members
                .iter()
                .filter_map(|(name, node)| Some((name.strip_prefix('@')?, node)));
            for (name, node) in attributes {
                out.push(' ');
                out.push_str(name);
                out.push_str("=\"");
                if let Node::Text(text) = node {
                    names::escape(out, text);
                }
                out.push('"');
            }
            out.push('>');
            match members.iter().find(|(name, _)| *name == "$") {
                Some((_, Node::Number(number))) => out.push_str(&number.to_string()),
                _ => {
                    out.push('\n');
                    for (name, node) in members.iter().filter(|(name, _)| !name.starts_with('@')) {
                        write_xml(out, name, node, depth + 1);
                    }
                    indent(out, depth);
                }
            }
        }
        Node::List(_) => {}
    }
    out.push_str("</");
    out.push_str(name);
    out.push_str(">\n");
}

fn indent(out: &mut String, depth: usize) {
    (0..depth).for_each(|_| out.push_str("  "));
}
