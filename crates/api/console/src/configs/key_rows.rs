//! One key on the page of keys: its group, its fields, and what the visitor has chosen in them.

use crate::html::bars::short_id;
use crate::html::format::{action_on, wrappable};
use crate::html::{Texts, bytes_in};
use crate::request::visit::Visit;
use maud::{Html, html};
use muster_config_files::{KeyAction, KeyRow, KeyState, Remark, Secrets, Side};
use muster_model::ConfigKey;

const FIELD_LINES_MAX: usize = 8;

/// In the order of the page. "Tick all" works on one group, so that it neither copies a secret nor replaces a value by the way.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Group {
    NewToCheck,
    LongerList,
    New,
    Spelling,
    Different,
    Extra,
}

impl Group {
    fn of(row: &KeyRow) -> Self {
        match row.state {
            KeyState::Missing if row.is_risky_to_copy() => Self::NewToCheck,
            KeyState::Missing => Self::New,
            KeyState::Differs if row.remarks.iter().any(|it| matches!(it, Remark::LongerList { .. })) => {
                Self::LongerList
            }
            KeyState::Differs | KeyState::Equal => Self::Different,
            KeyState::Spelling => Self::Spelling,
            KeyState::Extra => Self::Extra,
        }
    }

    pub(super) fn needs_action(self) -> bool {
        self <= Self::New
    }

    /// Returns its colour, its title and its explanation.
    pub(super) fn look(self, texts: Texts) -> [&'static str; 3] {
        match self {
            Self::NewToCheck => ["warn", texts.keys_to_check(), texts.keys_to_check_are()],
            Self::LongerList => ["warn", texts.longer_lists(), texts.longer_lists_are()],
            Self::New => ["well", texts.missing_keys(), texts.missing_keys_are()],
            Self::Spelling => ["off", texts.other_spellings(), texts.other_spellings_are()],
            Self::Different => ["off", texts.different_values(), texts.different_values_are()],
            Self::Extra => ["off", texts.extra_keys(), texts.extra_keys_are()],
        }
    }
}

/// What the form says about a key.
pub(super) struct Choice {
    /// Names the fields. It includes the state, so that a tick for adding a key never replaces one that has appeared since.
    pub(super) field: String,
    pub(super) is_ticked: bool,
    /// `None` if the field still has the offered text.
    pub(super) typed: Option<String>,
}

impl Choice {
    pub(super) fn of(call: &Visit, target: &ConfigKey, row: &KeyRow) -> Self {
        let field = short_id('k', &(target, &row.name, row.state, offered(row)));
        // Browsers send each line break as CRLF.
        let sent = call.form.verbatim(&field).map(|text| text.replace("\r\n", "\n"));
        let is_ticked = call.form.all("tick").any(|it| it == field);
        Self {
            field,
            is_ticked,
            typed: sent.filter(|text| text != offered(row)),
        }
    }

    pub(super) fn action(self, row: &KeyRow) -> KeyAction {
        match self.typed {
            _ if !self.is_ticked => KeyAction::Keep,
            _ if row.state == KeyState::Extra => KeyAction::Remove,
            Some(value) => KeyAction::Set(value),
            None => KeyAction::Copy,
        }
    }
}

/// The text with which a field starts. A secret is never sent to the browser.
fn offered(row: &KeyRow) -> &str {
    match row.is_secret {
        true => "",
        false => row.value(Side::Source, Secrets::Masked).unwrap_or_default(),
    }
}

pub(super) struct Row {
    pub(super) group: Group,
    pub(super) target: ConfigKey,
    pub(super) name: String,
    pub(super) choice: Choice,
    pub(super) has_box: bool,
    /// Whether "Tick all" ticks it.
    pub(super) joins_all: bool,
    /// Whether it is ticked with a value of the source that a person should check.
    pub(super) copies_risky_value: bool,
    pub(super) is_refused: bool,
    pub(super) markup: Html,
}

impl Row {
    /// `refusal` says why the key cannot be changed as the form asks.
    pub(super) fn new(
        call: &Visit,
        texts: Texts,
        target: &ConfigKey,
        row: &KeyRow,
        is_writer: bool,
        refusal: Option<&str>,
    ) -> Self {
        let choice = Choice::of(call, target, row);
        let has_box = is_writer && row.state != KeyState::Spelling;
        Self {
            group: Group::of(row),
            target: target.clone(),
            name: row.name.clone(),
            markup: render(texts, row, &choice, has_box, refusal),
            joins_all: has_box && !needs_own_tick(row),
            copies_risky_value: choice.is_ticked && choice.typed.is_none() && row.is_risky_to_copy(),
            is_refused: refusal.is_some(),
            choice,
            has_box,
        }
    }

    pub(super) fn bytes(&self) -> usize {
        bytes_in(&self.markup)
    }
}

/// The target's own secrets and addresses are replaced only one by one.
fn needs_own_tick(row: &KeyRow) -> bool {
    row.state == KeyState::Differs && row.is_risky_to_copy()
}

fn render(texts: Texts, row: &KeyRow, choice: &Choice, has_box: bool, refusal: Option<&str>) -> Html {
    let verb = match row.state {
        KeyState::Missing => texts.add_key(),
        KeyState::Differs | KeyState::Spelling | KeyState::Equal => texts.replace_key(),
        KeyState::Extra => texts.remove_key(),
    };
    let shown = |side| match row.value(side, Secrets::Masked) {
        None => html! { span.dim { (texts.key_is_absent()) } },
        Some(value) if value.contains('\n') => html! { pre tabindex="0" { (value) } },
        Some(value) => html! { code { (value) } },
    };
    html! { tr .refused[refusal.is_some()] id=(choice.field) {
        td.tick { @if has_box {
            input.pick type="checkbox" name="tick" value=(choice.field) checked[choice.is_ticked] data-single[needs_own_tick(row)]
                aria-label=(action_on(verb, &row.name));
        } }
        th scope="row" {
            code.name { (wrappable(&row.name)) }
            @if row.brings_secret { p.reason.warn { (texts.looks_like_secret()) } }
            @if let Some(effect) = &row.side_effect { p.reason.warn { (texts.side_effect(effect)) } }
            @for remark in &row.remarks { p.reason.warn { (texts.key_remark(remark)) } }
            @if let Some(reason) = refusal { p.reason.ill { (reason) } }
        }
        td.mid .minus[row.state != KeyState::Missing] { (shown(Side::Target)) }
        td .plus[row.state != KeyState::Extra] {
            @if has_box && row.is_editable { (value_field(texts, row, choice)) } @else { (shown(Side::Source)) }
            @if has_box && !row.is_editable && row.state != KeyState::Extra {
                p.reason.dim { @if row.is_alias { (texts.value_is_alias()) } @else { (texts.value_has_no_field()) } }
            }
        }
    } }
}

fn value_field(texts: Texts, row: &KeyRow, choice: &Choice) -> Html {
    let label = texts.value_of_key(&row.name);
    let hint = row.is_secret.then(|| texts.secret_value_is());
    let text = choice.typed.as_deref().unwrap_or(offered(row));
    let lines = row
        .value(Side::Source, Secrets::Shown)
        .unwrap_or_default()
        .split('\n')
        .count();
    html! {
        @if lines > 1 {
            // HTML drops the first line break.
            textarea name=(choice.field) rows=(lines.min(FIELD_LINES_MAX)) aria-label=(label) placeholder=[hint] spellcheck="false" data-ticks { "\n" (text) }
        } @else {
            input name=(choice.field) value=(text) aria-label=(label) placeholder=[hint] autocomplete="off" spellcheck="false" data-ticks;
        }
    }
}
