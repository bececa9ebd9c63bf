// <code-editor> shows the <textarea> or the <pre> in it with line numbers and highlighting. Without this script, they work as they are.
//   format    the language. A form's fields `format` and `id` take its place
//   place     "LINE:COLUMN" of a syntax error, where the cursor goes
//   label     the name for screen readers;  phrases: translations, as JSON
//   open      it has the whole window. The updates of a page leave this attribute alone
// The editor is in a shadow root, because its styles are then constructed ones, which the content security policy allows.
import { defaultKeymap, history, historyKeymap, indentWithTab } from '@codemirror/commands'
import { bracketMatching, HighlightStyle, StreamLanguage, syntaxHighlighting } from '@codemirror/language'
import { json } from '@codemirror/legacy-modes/mode/javascript'
import { properties } from '@codemirror/legacy-modes/mode/properties'
import { toml } from '@codemirror/legacy-modes/mode/toml'
import { html, xml } from '@codemirror/legacy-modes/mode/xml'
import { yaml } from '@codemirror/legacy-modes/mode/yaml'
import { search, searchKeymap } from '@codemirror/search'
import { Compartment, EditorState, StateEffect, StateField } from '@codemirror/state'
import {
  Decoration, EditorView, highlightActiveLine, highlightActiveLineGutter, highlightSpecialChars, keymap, lineNumbers, showPanel,
} from '@codemirror/view'
import { tags } from '@lezer/highlight'

const MODES = new Map(Object.entries({ yaml, yml: yaml, json, properties, toml, xml, html }))
// The pause in typing after which the node checks the syntax.
const CHECK_AFTER_MS = 400

// The colours are those of the console's style sheet.
const colours = HighlightStyle.define([
  { tag: [tags.atom, tags.propertyName, tags.tagName, tags.definition(tags.variableName), tags.heading], color: 'var(--link)' },
  { tag: [tags.string, tags.quote, tags.attributeValue], color: 'var(--well)' },
  { tag: [tags.number, tags.bool, tags.keyword, tags.attributeName], color: 'var(--warn)' },
  { tag: [tags.comment, tags.meta], color: 'var(--dim)' },
  { tag: tags.invalid, color: 'var(--ill)' },
])
const look = EditorView.theme({
  '&': { maxHeight: 'inherit', minHeight: 'inherit', fontSize: '.8125rem' },
  '&.cm-focused': { outline: 'none' },
  '.cm-scroller': { flex: '1', fontFamily: 'ui-monospace, monospace', lineHeight: '1.5' },
  '.cm-content': { padding: '.5rem 0', caretColor: 'var(--ink)' },
  '.cm-line': { padding: '0 .75rem' },
  '.cm-gutters, .cm-panels': { background: 'var(--bg)', color: 'var(--dim)', borderColor: 'var(--line)' },
  '.cm-lineNumbers .cm-gutterElement': { minWidth: '2.5rem', padding: '0 .5rem' },
  '.cm-activeLine, .cm-activeLineGutter': { background: 'var(--hover)' },
  '.cm-button, .cm-textfield': { background: 'var(--card)', color: 'var(--ink)', fontSize: 'inherit', border: '1px solid var(--edge)', borderRadius: '4px' },
  '.cm-line.wrong': { background: 'color-mix(in srgb, var(--ill) 12%, transparent)', boxShadow: 'inset 3px 0 var(--ill)' },
  '.status': { display: 'flex', alignItems: 'center', gap: '1rem', padding: '.25rem .25rem .25rem .75rem' },
  '.status [role=status]': { flex: '1', minWidth: '0' },
  '.status button': { minHeight: '1.5rem', font: 'inherit', cursor: 'pointer' },
  '.status .mistake': { padding: '0', border: '0', background: 'none', color: 'var(--ill)', textAlign: 'left' },
})

const positionIn = (doc, number, column) => {
  const line = doc.line(Math.max(1, Math.min(number, doc.lines)))
  return Math.min(line.from + Math.max(column - 1, 0), line.to)
}
const element = (name, properties) => Object.assign(document.createElement(name), properties)

// Marks the line with a syntax error. The mark moves with the text until the next check.
const setMark = StateEffect.define()
const marks = StateField.define({
  create: () => Decoration.none,
  update: (old, { effects, changes }) => effects.find(effect => effect.is(setMark))?.value ?? old.map(changes),
  provide: field => EditorView.decorations.from(field),
})

customElements.define('code-editor', class extends HTMLElement {
  static observedAttributes = ['format', 'place', 'open']
  #language = new Compartment()
  #view
  #mistake = element('button', { className: 'mistake', hidden: true })
  #size = element('button', { className: 'cm-button', onclick: () => this.#resize(!this.hasAttribute('open')) })
  #checking

  connectedCallback() {
    if (this.#view) return
    const field = this.querySelector('textarea'), root = this.attachShadow({ mode: 'open' })
    const shared = [
      lineNumbers(), highlightSpecialChars(), syntaxHighlighting(colours), look, EditorView.lineWrapping, this.#language.of([]),
      this.#statusBar(), search({ top: true }), keymap.of(searchKeymap), keymap.of([{ key: 'Escape', run: () => this.#resize(false) }]),
      EditorState.phrases.of(JSON.parse(this.getAttribute('phrases'))),
      EditorView.contentAttributes.of({ 'aria-label': this.getAttribute('label'), tabindex: '0' }),
    ]
    const own = field ? this.#edit(field) : this.#follow()
    this.#view = new EditorView({ root, parent: root, doc: field?.value ?? this.textContent, extensions: [shared, own] })
    this.#highlight()
    this.#showPlace()
    this.#nameSize()
    if (field?.value) this.#check(field)
    // The keyboard must not move the focus to what the editor hides.
    this.addEventListener('focusout', event => event.relatedTarget && this.removeAttribute('open'))
  }

  attributeChangedCallback(name) {
    if (this.#view && name === 'format') this.#highlight()
    if (this.#view && name === 'place') this.#showPlace()
    if (this.#view && name === 'open') this.#nameSize()
  }

  #statusBar() {
    const dom = element('div', { className: 'status' }), status = element('span', { role: 'status' })
    status.append(this.#mistake)
    dom.append(status, this.#size)
    return showPanel.of(() => ({ dom }))
  }

  #resize(isFull) {
    this.toggleAttribute('open', isFull)
    this.#view.focus()
  }

  #nameSize() {
    this.#size.textContent = this.#view.state.phrase(this.hasAttribute('open') ? 'Exit full window' : 'Full window')
  }

  // Asks the node, so that the check is the same as that of the review. If the node cannot answer, no error is shown.
  #check(field) {
    this.#checking?.abort()
    const { signal } = this.#checking = new AbortController(), { id, format } = field.form.elements
    setTimeout(async () => {
      if (signal.aborted) return
      const body = new URLSearchParams({ id: id.value, format: format.value, content: field.value })
      const answer = fetch('check-config', { method: 'POST', body, headers: { 'Muster-Console': 1 }, signal })
      const mistake = await answer.then(it => it.ok ? it.json() : null).catch(() => null)
      if (!signal.aborted) this.#showMistake(mistake)
    }, CHECK_AFTER_MS)
  }

  #showMistake(mistake) {
    const { doc } = this.#view.state, onclick = () => { this.#goTo(mistake.line, mistake.column); this.#view.focus() }
    Object.assign(this.#mistake, { hidden: !mistake, textContent: mistake?.message ?? '', onclick })
    const lines = mistake ? Decoration.line({ class: 'wrong' }).range(positionIn(doc, mistake.line, 1)) : []
    this.#view.dispatch({ effects: setMark.of(Decoration.set(lines)) })
  }

  // Keeps the field of the form up to date.
  #edit(field) {
    const first = field.value
    field.form.addEventListener('change', event => {
      if (!['id', 'format'].includes(event.target.name)) return
      this.#highlight()
      this.#check(field)
    })
    addEventListener('beforeunload', event => {
      if (field.value !== first && !('sent' in field.form.dataset)) event.preventDefault()
    })
    const copy = EditorView.updateListener.of(update => {
      if (!update.docChanged) return
      field.value = update.state.doc.toString()
      this.#check(field)
    })
    // Dictation and some keyboards insert several lines at once. If Chromium does that in a scrolled editor, a line break elsewhere is lost.
    const insertLines = EditorView.domEventHandlers({
      beforeinput(event, view) {
        if (event.inputType !== 'insertText' || !event.data?.includes('\n')) return false
        view.dispatch(view.state.replaceSelection(event.data), { scrollIntoView: true, userEvent: 'input' })
        return true
      },
    })
    return [copy, marks, insertLines, history(), bracketMatching(), highlightActiveLine(), highlightActiveLineGutter(), keymap.of([...defaultKeymap, ...historyKeymap, indentWithTab])]
  }

  // Shows the newest text of a page that updates itself.
  #follow() {
    const show = () => this.#view.dispatch({ changes: { from: 0, to: this.#view.state.doc.length, insert: this.textContent } })
    new MutationObserver(show).observe(this, { subtree: true, childList: true, characterData: true })
    return EditorState.readOnly.of(true)
  }

  #highlight() {
    const fields = this.closest('form')?.elements
    const format = fields ? fields.format.value || fields.id.value.split('.').pop() : this.getAttribute('format')
    const mode = MODES.get(format.toLowerCase())
    this.#view.dispatch({ effects: this.#language.reconfigure(mode ? StreamLanguage.define(mode) : []) })
  }

  #showPlace() {
    if (this.getAttribute('place')) this.#goTo(...this.getAttribute('place').split(':').map(Number))
  }

  #goTo(line, column) {
    this.#view.dispatch({ selection: { anchor: positionIn(this.#view.state.doc, line, column) }, scrollIntoView: true })
  }
})
