//! The questions before a node is added to the cluster, or removed from it.

use crate::html::frame::Frame;
use crate::html::notice::FormError;
use crate::html::question::{question, typed_name};
use maud::{Html, html};

/// The form for a node that joins the cluster.
#[derive(Clone, Debug)]
pub(crate) struct NewNode {
    /// The id that is free next.
    pub next: u64,
    /// What the visitor has typed.
    pub id: Option<String>,
    pub client_address: String,
    pub peer_address: String,
    pub refused: Option<FormError>,
}

impl NewNode {
    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let (texts, next) = (frame.texts(), self.next.to_string());
        let line = |name: &str, label: &str, value: &str, example: &str, is_first: bool| {
            html! {
                label { b { (label) }
                    input name=(name) value=(value) placeholder=(example) autocomplete="off" spellcheck="false" required autofocus[is_first];
                }
            }
        };
        let fields = html! {
            p { (texts.write_node_files()) }
            pre { "muster cluster init --out FOLDER --add HOST" }
            p { (texts.add_node_is()) }
            (line("id", texts.node_id(), self.id.as_deref().unwrap_or(&next), "", false))
            (line("client_address", texts.client_address(), &self.client_address, "10.0.0.4:8848", true))
            (line("peer_address", texts.peer_address(), &self.peer_address, "10.0.0.4:9849", false))
        };
        question(
            frame,
            "add-node",
            texts.add_node(),
            self.refused.as_ref(),
            &fields,
            "nodes",
            &html! { button.main { (texts.add_node()) } },
        )
    }
}

/// The question whether to remove a node from the cluster.
#[derive(Clone, Debug)]
pub(crate) struct NodeRemoval {
    pub id: u64,
    /// For clients. It must be typed to confirm.
    pub address: String,
    /// The nodes that vote then.
    pub voters: usize,
    pub refused: Option<FormError>,
}

impl NodeRemoval {
    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let (texts, voters) = (frame.texts(), self.voters);
        let fields = html! {
            input type="hidden" name="id" value=(self.id);
            input type="hidden" name="basis" value=(voters);
            p { (texts.remove_node_is()) }
            p { (texts.voters_then(voters, voters / 2 + 1)) }
            (typed_name(texts, &self.address, true))
        };
        question(
            frame,
            "remove-node",
            &texts.remove_node_title(self.id),
            self.refused.as_ref(),
            &fields,
            "nodes",
            &html! { button.main.bad { (texts.remove()) } },
        )
    }
}
