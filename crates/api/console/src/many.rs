//! The question before several instances are changed at once.

use crate::Texts;
use crate::ask::{question, typed_name};
use crate::drain::Serving;
use crate::notice::Refused;
use crate::page::Frame;
use crate::target::{ManyAct, Target};
use maud::{Markup, html};

/// What a change does to a service.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Effect {
    /// As it is before.
    pub serving: Serving,
    /// How many instances get requests after it.
    pub after: usize,
    /// How many instances are changed.
    pub changed: usize,
}

/// A question about several instances, with what would follow.
#[derive(Clone, Debug)]
pub struct ManyQuestion {
    pub act: ManyAct,
    pub target: Target,
    /// One for each service.
    pub effects: Vec<Effect>,
    /// The weight in the form.
    pub weight: String,
    /// The metadata in the form.
    pub metadata: String,
    pub refused: Option<Refused>,
}

impl ManyQuestion {
    /// Whether fewer instances serve after the act.
    fn ends_some(&self) -> bool {
        matches!(self.act, ManyAct::Disable | ManyAct::Deregister)
    }

    /// Whether the name of the service or of the host must be typed: after the act nobody serves, or perhaps nothing registers the
    /// instances again.
    pub fn needs_name(&self) -> bool {
        let is_last = |effect: &Effect| effect.serving.now > 0 && effect.after == 0;
        self.act == ManyAct::Deregister || (self.ends_some() && self.effects.iter().any(is_last))
    }

    /// What the answer of the visitor depends on. The form carries it.
    fn basis(&self) -> String {
        let after = self.effects.iter().map(|effect| effect.after.to_string());
        after.collect::<Vec<_>>().join(",")
    }

    /// Whether fewer instances remain than the visitor has seen when it answered.
    pub fn is_outdated(&self, basis: &str) -> bool {
        let seen: Vec<usize> = basis.split(',').filter_map(|after| after.parse().ok()).collect();
        let are_fewer = seen
            .iter()
            .zip(&self.effects)
            .any(|(seen, effect)| effect.after < *seen);
        self.ends_some() && (are_fewer || seen.len() != self.effects.len())
    }

    pub fn render(&self, frame: &Frame) -> Markup {
        let (texts, instances) = (frame.texts(), self.target.title());
        let (title, word) = match self.act {
            ManyAct::Disable => (texts.disable_title(&instances), texts.disable()),
            ManyAct::Enable => (texts.enable_title(&instances), texts.enable()),
            ManyAct::Weight => (texts.weight_title(&instances), texts.save()),
            ManyAct::Metadata => (texts.metadata_title(&instances), texts.save()),
            ManyAct::Deregister => (texts.deregister_title(&instances), texts.deregister()),
        };
        let needs_name = self.needs_name();
        let fields = html! {
            (self.target.fields())
            input type="hidden" name="basis" value=(self.basis());
            @if self.act == ManyAct::Disable { p { (texts.disable_them()) " " span.dim { (texts.disable_lasts()) } } }
            @if self.act == ManyAct::Deregister { p { (texts.deregister_them()) } }
            @if self.act == ManyAct::Weight {
                label { b { (texts.weight()) }
                    input type="number" name="weight" min="0" max="10000" step="any" required value=(self.weight) autofocus;
                    small { (texts.weight_is()) }
                }
            }
            @if self.act == ManyAct::Metadata {
                label { b { (texts.metadata()) }
                    textarea name="metadata" rows="5" spellcheck="false" required autofocus { (self.metadata) }
                    small { (texts.metadata_is()) " " (texts.metadata_is_added()) }
                }
            }
            ul.facts { @for effect in &self.effects {
                li { b.long { (effect.serving.service.name().as_str()) } (self.consequence(texts, effect)) }
            } }
            @if needs_name { (typed_name(texts, self.target.name(), true)) }
        };
        let is_first = !needs_name && !matches!(self.act, ManyAct::Weight | ManyAct::Metadata);
        let confirm = html! {
            button.main .bad[needs_name] name="act" value=(self.act.as_str()) autofocus[is_first] { (word) }
        };
        question(
            frame,
            "instances",
            &title,
            self.refused.as_ref(),
            &fields,
            &self.target.page(),
            &confirm,
        )
    }

    fn consequence(&self, texts: Texts, effect: &Effect) -> Markup {
        let total = effect.serving.total;
        html! {
            @match self.act {
                ManyAct::Disable | ManyAct::Deregister if effect.after == 0 => span.ill { (texts.last_one()) },
                ManyAct::Disable | ManyAct::Deregister => span { (texts.stay_serving(effect.after, total)) },
                ManyAct::Enable => span { (texts.serve_then(effect.after, total)) },
                ManyAct::Weight | ManyAct::Metadata => span { (texts.changed_of(effect.changed, total)) },
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::{GroupName, NamespaceId, ServiceKey, ServiceName};

    fn disable(remaining: &[usize]) -> ManyQuestion {
        let effect = |after: &usize| Effect {
            serving: Serving {
                service: ServiceKey::new(
                    NamespaceId::public(),
                    GroupName::default_group(),
                    ServiceName::parse("orders").unwrap(),
                ),
                now: 3,
                total: 3,
            },
            after: *after,
            changed: 1,
        };
        ManyQuestion {
            act: ManyAct::Disable,
            target: Target::AtHost("10.0.0.1".to_owned()),
            effects: remaining.iter().map(effect).collect(),
            weight: String::new(),
            metadata: String::new(),
            refused: None,
        }
    }

    #[test]
    fn a_confirmation_is_outdated_if_fewer_instances_remain_or_the_services_differ() {
        let basis = disable(&[2, 1]).basis();
        let cases: [(&[usize], bool); 5] = [
            (&[2, 1], false),
            (&[2, 2], false),
            (&[1, 1], true),
            (&[2], true),
            (&[2, 1, 1], true),
        ];
        for (now, is_outdated) in cases {
            assert_eq!(disable(now).is_outdated(&basis), is_outdated, "{now:?}");
        }
        assert!(disable(&[2, 0]).needs_name() && !disable(&[2, 1]).needs_name());
    }
}
