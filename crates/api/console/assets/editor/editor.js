// <code-editor> shows the <textarea> or the <pre> in it with line numbers and highlighting. Without this script, they work as they are.
//   format    the language. A form's fields `format` and `id` take its place
//   place     "LINE:COLUMN" of a syntax error, where the cursor goes
//   label     the name for screen readers;  phrases: translations for the search, as JSON
// The editor is in a shadow root, because its styles are then constructed ones, which the content security policy allows.
import { defaultKeymap, history, historyKeymap, indentWithTab } from '@codemirror/commands'
import { bracketMatching, HighlightStyle, StreamLanguage, syntaxHighlighting } from '@codemirror/language'
import { json } from '@codemirror/legacy-modes/mode/javascript'
import { properties } from '@codemirror/legacy-modes/mode/properties'
import { toml } from '@codemirror/legacy-modes/mode/toml'
import { html, xml } from '@codemirror/legacy-modes/mode/xml'
import { yaml } from '@codemirror/legacy-modes/mode/yaml'
import { search, searchKeymap } from '@codemirror/search'
import { Compartment, EditorState } from '@codemirror/state'
import { EditorView, highlightActiveLine, highlightActiveLineGutter, highlightSpecialChars, keymap, lineNumbers } from '@codemirror/view'
import { tags } from '@lezer/highlight'

const MODES = new Map(Object.entries({ yaml, yml: yaml, json, properties, toml, xml, html }))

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
})

customElements.define('code-editor', class extends HTMLElement {
  static observedAttributes = ['format', 'place']
  #language = new Compartment()
  #view

  connectedCallback() {
    if (this.#view) return
    const field = this.querySelector('textarea'), root = this.attachShadow({ mode: 'open' })
    const shared = [
      lineNumbers(), highlightSpecialChars(), syntaxHighlighting(colours), look, EditorView.lineWrapping, this.#language.of([]),
      search({ top: true }), keymap.of(searchKeymap), EditorState.phrases.of(JSON.parse(this.getAttribute('phrases'))),
      EditorView.contentAttributes.of({ 'aria-label': this.getAttribute('label'), tabindex: '0' }),
    ]
    const own = field ? this.#edit(field) : this.#follow()
    this.#view = new EditorView({ root, parent: root, doc: field?.value ?? this.textContent, extensions: [shared, own] })
    this.#highlight()
    this.#showPlace()
  }

  attributeChangedCallback(name) {
    if (this.#view && name === 'format') this.#highlight()
    if (this.#view && name === 'place') this.#showPlace()
  }

  // Keeps the field of the form up to date.
  #edit(field) {
    const first = field.value
    field.form.addEventListener('change', () => this.#highlight())
    addEventListener('beforeunload', event => {
      if (field.value !== first && !('sent' in field.form.dataset)) event.preventDefault()
    })
    const copy = EditorView.updateListener.of(update => {
      if (update.docChanged) field.value = update.state.doc.toString()
    })
    // Dictation and some keyboards insert several lines at once. If Chromium does that in a scrolled editor, a line break elsewhere is lost.
    const insertLines = EditorView.domEventHandlers({
      beforeinput(event, view) {
        if (event.inputType !== 'insertText' || !event.data?.includes('\n')) return false
        view.dispatch(view.state.replaceSelection(event.data), { scrollIntoView: true, userEvent: 'input' })
        return true
      },
    })
    return [copy, insertLines, history(), bracketMatching(), highlightActiveLine(), highlightActiveLineGutter(), keymap.of([...defaultKeymap, ...historyKeymap, indentWithTab])]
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
    if (!this.getAttribute('place')) return
    const [number, column] = this.getAttribute('place').split(':').map(Number), { doc } = this.#view.state
    const line = doc.line(Math.max(1, Math.min(number, doc.lines)))
    this.#view.dispatch({ selection: { anchor: Math.min(line.from + Math.max(column - 1, 0), line.to) }, scrollIntoView: true })
  }
})
