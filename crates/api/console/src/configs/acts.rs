//! The questions before a rollback, a change of a gray release, and a deletion, and their answers.

use super::difference::{difference, draft_of, reveal_button};
use super::options::{SideEffects, WriteParams};
use super::parts::{
    ConfigParams, audience, frame, gray_named, key_fields, link_in, link_to, may_write, page, rule_kinds,
};
use super::proposing::{ConfirmButton, Outcome, check_may_change};
use super::rollback;
use super::selection::{selected_keys, selector};
use crate::html::Texts;
use crate::html::bars::short_id;
use crate::html::format::hidden_fields;
use crate::html::notice::FormError;
use crate::html::question::question;
use crate::request::failure::{form_error, show_again};
use crate::request::key::namespace;
use crate::request::visit::Visit;
use hyper::StatusCode;
use maud::{Html, html};
use muster_config::{Entry, Error, Expect, Promotion, Rollback, RollbackTarget, Rule, Store};
use muster_http::extract::Params;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ConfigKey, HasKind, Resource};
use muster_runtime::long_work;
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Action {
    Rollback,
    /// Rolls the last change back.
    Undo,
    Promote,
    End,
    Rule,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ActionParams {
    act: Action,
    #[serde(default)]
    version: u64,
    #[serde(default)]
    gray: String,
    rule: Option<String>,
    /// Lets gray releases keep the content that a rollback takes back.
    #[serde(default)]
    keep_gray: bool,
    /// The digest of what the visitor has confirmed.
    seen: Option<String>,
    #[serde(default)]
    secrets: bool,
}

impl ActionParams {
    fn rollback_target(&self) -> Option<RollbackTarget> {
        match self.act {
            Action::Rollback => Some(RollbackTarget::Version(self.version)),
            Action::Undo => Some(RollbackTarget::LastChange),
            Action::Promote | Action::End | Action::Rule => None,
        }
    }
}

/// An act, with the versions that it is about.
struct Question {
    key: ConfigKey,
    params: ActionParams,
    main: Option<Entry>,
    /// The gray version. `None` in a rollback.
    gray: Option<Entry>,
    rollback: Option<Rollback>,
    /// Whether the rollback takes a content from all clients only if the gray releases end.
    depends_on_grays: bool,
    promotion: Option<Promotion>,
    effects: SideEffects,
    options: WriteParams,
}

impl Question {
    fn read(call: &Visit, key: ConfigKey, params: ActionParams, mut options: WriteParams) -> Result<Self, Failure> {
        let store = &call.configs;
        let promotion = (params.act == Action::Promote).then(|| store.promotion(&call.context, &key, &params.gray));
        let promotion = promotion.transpose()?;
        let plan_of = |store: &Store| {
            let plan = |target| long_work(|| store.rollback_plan(&call.context, &key, target));
            params.rollback_target().map(plan).transpose()
        };
        let mut rollback = plan_of(store)?;
        // The plain undo of a promotion starts the rollout again, and its clients would keep the bad content.
        let depends_on_grays = rollback.as_ref().is_some_and(|it| !it.kept_by.is_empty());
        if depends_on_grays {
            options.end_gray = !params.keep_gray;
            rollback = plan_of(&options.dry_run_store(call)?)?;
        }
        let gray = match (&promotion, &rollback) {
            (Some(promotion), _) => Some(promotion.gray.clone()),
            (_, Some(_)) => None,
            _ => Some(gray_named(call, &key, &params.gray)?),
        };
        let main = match &promotion {
            Some(promotion) => promotion.main.clone(),
            None => store.query(&call.context, &key)?,
        };
        let effects = match (&rollback, &promotion) {
            (_, Some(promotion)) => SideEffects::of(call, &key, None, &promotion.draft)?.without(&params.gray),
            (Some(rollback), _) if depends_on_grays => SideEffects::of_rollback(call, &key, rollback)?.without_grays(),
            (Some(rollback), _) => SideEffects::of_rollback(call, &key, rollback)?,
            _ => SideEffects::default(),
        };
        Ok(Self {
            key,
            params,
            main,
            gray,
            rollback,
            depends_on_grays,
            promotion,
            effects,
            options,
        })
    }

    fn digest(&self) -> String {
        short_id(
            'b',
            &(
                self.main.as_ref().map(|main| main.revision),
                self.gray.as_ref().map(|gray| gray.revision),
                self.rollback.as_ref().map(|rollback| rollback.newest),
                self.effects.revisions(),
            ),
        )
    }

    /// Whether it undoes the creation of the main content.
    fn deletes(&self) -> bool {
        let main_step = self.rollback.as_ref().and_then(Rollback::main);
        main_step.is_some_and(|step| step.to.is_none())
    }

    fn rule(&self) -> Option<&Rule> {
        self.gray.as_ref()?.gray.as_ref().map(|gray| &gray.rule)
    }

    async fn outcome(&self, call: &Visit) -> Result<Outcome, Failure> {
        let store = self.options.dry_run_store(call)?;
        Ok(Outcome::of_way_back(call, &[&self.key], &store, self.write(call, &store)).await)
    }

    /// The outcome that the question announces.
    async fn expected_outcome(&self, call: &Visit) -> Result<Outcome, Failure> {
        let is_protected = call.configs.needs_proposal(&call.context, &self.key);
        if self.params.act == Action::Rule && is_protected && may_write(call, &self.key) {
            return Ok(Outcome::DependsOnRule);
        }
        self.outcome(call).await
    }

    async fn carry_out(&self, call: &Visit) -> Result<Reply, Failure> {
        let outcome = self.outcome(call).await?;
        let store = self.options.store(call, &outcome)?;
        self.write(call, &store).await?;
        self.options
            .finish(call, &store, &link_to("config", &self.key, &[]))
            .await
    }

    async fn show(&self, call: &Visit, refused: Option<&FormError>) -> Result<Reply, Failure> {
        let outcome = self.expected_outcome(call).await?;
        Ok(self.render(call, &outcome, refused))
    }

    async fn write(&self, call: &Visit, store: &Store) -> Result<(), Failure> {
        let (context, key) = (&call.context, &self.key);
        match (&self.promotion, self.params.rollback_target(), &self.gray) {
            (Some(promotion), ..) => drop(store.promote_as(context, key, promotion).await?),
            (_, Some(target), _) => {
                let newest = self.rollback.as_ref().map(|rollback| rollback.newest);
                store.rollback(context, key, target, Expect::Any, newest).await?;
            }
            (.., None) => return Err(Refusal::Required("gray").into()),
            (.., Some(gray)) if self.params.act == Action::End => store.end_gray_if(context, key, gray).await?,
            (.., Some(gray)) => {
                let rule = Rule::parse(
                    self.rule().map_or("", Rule::kind),
                    self.params.rule.as_deref().unwrap_or_default(),
                )?;
                store.set_rule_of(context, key, gray, rule).await?;
            }
        }
        Ok(())
    }

    /// Why a promotion must be forced, with what each side has changed.
    fn conflict(&self, texts: Texts, reveal: Option<&Html>, has_error: bool) -> Option<Html> {
        let promotion = self.promotion.as_ref()?;
        let reason = Error::NotMerged(promotion.obstacle.clone()?).to_message();
        let sides = [
            (texts.main_changes(), promotion.main.as_ref()),
            (texts.gray_changes(), Some(&promotion.gray)),
        ];
        Some(html! {
            @if !has_error { (FormError::Failed(reason).note(texts)) }
            @if let Some(base) = &promotion.base { @for (title, side) in sides {
                h3 { (title) }
                (difference(texts, &base.draft(), &draft_of(side), reveal))
            } }
            (self.options.force_field(texts))
        })
    }

    /// Leads to the other plan of a rollback that depends on the gray releases.
    fn choice_of_grays(&self, texts: Texts, act: &str) -> Html {
        let version = self.params.version.to_string();
        let link = |keeps| {
            link_to(
                "config-act",
                &self.key,
                &[("act", act), ("version", &version), ("keep_gray", keeps)],
            )
        };
        html! {
            @if self.params.keep_gray {
                (hidden_fields(&[("keep_gray", "true")]))
                p { a href=(link("")) data-dialog { (texts.roll_back_for_all()) } }
            } @else {
                p { (texts.rollback_reaches_all()) " " a href=(link("true")) data-dialog { (texts.keep_grays()) } }
            }
        }
    }

    fn render(&self, call: &Visit, outcome: &Outcome, refused: Option<&FormError>) -> Reply {
        let (frame, params, id) = (frame(call), &self.params, self.key.id.as_str());
        let texts = frame.texts();
        let of_gray = |word: &str| {
            format!(
                "{word} · {}",
                self.rule().map_or_else(String::new, |rule| audience(texts, rule))
            )
        };
        let (act, title, word, effect) = match params.act {
            Action::Rollback if self.main.is_none() => (
                "rollback",
                texts.restore_title(id),
                texts.restore(),
                texts.roll_back_is(),
            ),
            Action::Rollback => (
                "rollback",
                texts.roll_back_title(id, params.version),
                texts.roll_back(),
                texts.roll_back_is(),
            ),
            Action::Undo if self.deletes() => (
                "undo",
                texts.delete_title(id),
                texts.delete(),
                texts.delete_configs_is(),
            ),
            Action::Undo => ("undo", texts.undo_title(id), texts.roll_back(), texts.undo_is()),
            Action::Promote => (
                "promote",
                format!("{} · {id}", texts.promote()),
                texts.promote(),
                match self.promotion.as_ref().is_some_and(Promotion::is_merged) {
                    true => texts.merge_is(),
                    false => texts.promote_is(),
                },
            ),
            Action::End => ("end", of_gray(texts.gray()), texts.end_gray(), texts.end_gray_is()),
            Action::Rule => ("rule", of_gray(texts.gray()), texts.save(), ""),
        };
        let reveal = reveal_button(texts, params.secrets);
        let other = self
            .promotion
            .as_ref()
            .map_or_else(|| draft_of(self.gray.as_ref()), |it| it.draft.clone());
        let main = draft_of(self.main.as_ref());
        let (old, new) = if params.act == Action::End {
            (other, main)
        } else {
            (main, other)
        };
        let fields = html! {
            (key_fields(&self.key))
            (hidden_fields(&[("act", act), ("version", &params.version.to_string()), ("gray", &params.gray)]))
            @if let Some(rule) = self.rule().filter(|_| params.act == Action::Rule) {
                label { b { (texts.rule()) }
                    input name="rule" value=(params.rule.clone().unwrap_or_else(|| rule.expression())) autocomplete="off" required autofocus;
                    @for (kind, _, hint) in rule_kinds(texts) { @if kind == rule.kind() { small { (hint) } } }
                }
            } @else if let Some(rollback) = &self.rollback {
                @if self.depends_on_grays { (self.choice_of_grays(texts, act)) } @else { p { (effect) } }
                @if let Some(hint) = rollback::whole_proposal(call, texts, rollback) { (hint) }
                (rollback::plan(texts, rollback, self.main.as_ref(), reveal.as_ref()))
            } @else {
                @if let Some(conflict) = self.conflict(texts, reveal.as_ref(), refused.is_some()) { (conflict) } @else { p { (effect) } }
                (difference(texts, &old, &new, reveal.as_ref()))
            }
            (self.effects.render(texts, &self.key, &self.options))
            (outcome.notice(texts))
            (self.options.note_field(texts))
        };
        let has_focus = params.act != Action::Rule && !self.deletes();
        let button = ConfirmButton {
            verb: word,
            digest: &self.digest(),
            is_risky: self.deletes(),
            has_focus,
        };
        let confirm = outcome.buttons(call, texts, &button);
        page(question(
            &frame,
            "config-act",
            &title,
            refused,
            &fields,
            &link_to("config", &self.key, &[]),
            &confirm,
        ))
    }
}

pub(crate) async fn ask(
    call: Visit,
    Params(names): Params<ConfigParams>,
    Params(params): Params<ActionParams>,
) -> Result<Reply, Failure> {
    let question = Question::read(&call, names.key()?, params, WriteParams::default())?;
    question.show(&call, None).await
}

/// Does what the visitor has confirmed. If a version has changed since then, the question comes again.
pub(crate) async fn answer(
    call: Visit,
    Params(names): Params<ConfigParams>,
    Params(params): Params<ActionParams>,
    Params(options): Params<WriteParams>,
) -> Result<Reply, Failure> {
    let question = Question::read(&call, names.key()?, params, options)?;
    let (status, refused) = match question.options.confirmed(question.params.seen.as_deref()) {
        None => return question.show(&call, None).await,
        Some(seen) if seen != question.digest() => (StatusCode::CONFLICT, FormError::Outdated),
        Some(_) => match question.carry_out(&call).await {
            Ok(reply) => return Ok(reply),
            Err(failure) => form_error(failure)?,
        },
    };
    Ok(question.show(&call, Some(&refused)).await?.with_status(status))
}

pub(crate) async fn ask_delete(call: Visit) -> Result<Reply, Failure> {
    deletion(&call, &WriteParams::default(), None)
}

fn deletion(call: &Visit, options: &WriteParams, refused: Option<&FormError>) -> Result<Reply, Failure> {
    let (namespace, frame) = (namespace(&call.form)?, frame(call));
    let (texts, keys) = (frame.texts(), selected_keys(call, &namespace)?);
    let title = match &*keys {
        [] => return Err(Refusal::Required("key").into()),
        [only] => texts.delete_title(only.id.as_str()),
        _ => texts.delete_title(&texts.some_configs(keys.len())),
    };
    let outcome = Outcome::of(call, &keys);
    let fields = html! {
        (hidden_fields(&[("ns", namespace.as_str())]))
        @if outcome.is_proposal() { (outcome.notice(texts)) }
        @else { p { (texts.delete_configs_is()) } }
        ul.facts { @for key in &keys {
            li { input type="hidden" name="key" value=(selector(key)); b.long { (key.id) } span.long.dim { (key.group) } }
        } }
        (options.note_field(texts))
    };
    let button = ConfirmButton {
        verb: texts.delete(),
        digest: &short_id('b', &keys),
        is_risky: true,
        has_focus: false,
    };
    let confirm = outcome.buttons(call, texts, &button);
    Ok(page(question(
        &frame,
        "delete-configs",
        &title,
        refused,
        &fields,
        &link_in("configs", &namespace, &[]),
        &confirm,
    )))
}

pub(crate) async fn delete(call: Visit, Params(options): Params<WriteParams>) -> Result<Reply, Failure> {
    let namespace = namespace(&call.form)?;
    check_may_change(&call, Resource::Namespace(&namespace))?;
    let keys = selected_keys(&call, &namespace)?;
    let removal = async {
        let store = options.store(&call, &Outcome::of(&call, &keys))?;
        store.remove_all(&call.context, &keys).await?;
        options
            .finish(&call, &store, &link_in("configs", &namespace, &[]))
            .await
    };
    match removal.await {
        Ok(reply) => Ok(reply),
        Err(error) => show_again(error, |refused| deletion(&call, &options, Some(&refused))),
    }
}
