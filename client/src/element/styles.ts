// The element's styles. They follow the page's font and `color-scheme`.

const css = `
:host {
  --_background: var(--statuswire-background, light-dark(#fff, #161b21));
  --_text: var(--statuswire-color, light-dark(#17202b, #e7ecf1));
  --_muted: var(--statuswire-muted, light-dark(#55606e, #a0acb9));
  --_border: var(--statuswire-border, light-dark(#d8dde4, #323b46));
  --_accent: var(--statuswire-accent, light-dark(#0f766e, #2dd4bf));
  --_on-accent: var(--statuswire-on-accent, light-dark(#fff, #06201d));
  --_success: var(--statuswire-success, light-dark(#147638, #4ade80));
  --_warning: var(--statuswire-warning, light-dark(#854d0e, #fbbf24));
  --_danger: var(--statuswire-danger, light-dark(#b91c1c, #f98f86));
  --_radius: var(--statuswire-radius, 8px);
  --_height: var(--statuswire-text-height, 20em);
  --_mono: var(--statuswire-log-font, ui-monospace, Menlo, Consolas, "DejaVu Sans Mono", monospace);
  display: block;
  min-width: 0;
  color: var(--_text);
  line-height: 1.45;
}
* { box-sizing: border-box; min-width: 0 }
:host([hidden]), [hidden], :is(.stack, .runs, .note, .error, .actions, .details, .statuses):empty {
  display: none !important
}
:focus-visible { outline: 2px solid var(--_accent); outline-offset: 2px }
:is(.stack, .runs, .steps, .status-list):focus { outline: none }
.body:not(:has(> :not([hidden], :empty))) { display: none }
bdi, p { margin: 0; overflow-wrap: anywhere; white-space: pre-line }
.stack, .runs, .run, .step, .question { display: grid; grid-template-columns: minmax(0, 1fr); gap: .6em }
.head, .controls, .progress, .notice { display: flex; flex-wrap: wrap; align-items: center; gap: .35em .6em }
.note, .error, .state, .notice, .link { font-size: .875em }
.note { color: var(--_muted) }
.error { white-space: pre-wrap }
.error:not(.note) { color: var(--_danger) }
.run {
  padding: .8em 1em;
  border: 1px solid var(--_border);
  border-radius: calc(1.5 * var(--_radius));
  background: var(--_background)
}
.run > .head, .log-tools { min-height: 1.925em }
.title { font-weight: 600 }
button, input { font: inherit; color: inherit }
button { cursor: pointer }
button.title {
  display: flex;
  align-items: center;
  gap: .55em;
  min-height: 1.7em;
  padding: 0;
  border: 0;
  background: none;
  text-align: start
}
button.title::before {
  content: "";
  flex: none;
  width: .45em;
  height: .45em;
  border: solid var(--_muted);
  border-width: 0 2px 2px 0;
  rotate: -45deg
}
button.title[aria-expanded=true]::before { rotate: 45deg }
.state {
  display: flex;
  align-items: center;
  gap: .4em;
  padding: .05em .65em;
  border-radius: 1em;
  background: color-mix(in srgb, currentColor 7%, var(--_background));
  color: var(--_muted);
  font-weight: 600
}
.state, .button, .text:not(.log) > div { unicode-bidi: plaintext }
.state::before {
  content: "";
  flex: none;
  box-sizing: border-box;
  width: .75em;
  height: .75em;
  border: 2px solid;
  border-radius: 50%
}
.running::before {
  width: .85em;
  height: .85em;
  border-color: color-mix(in srgb, currentColor 30%, transparent);
  border-top-color: currentColor
}
.waiting::before { width: .55em; border-width: 0 .2em; border-radius: 0 }
.completed::before { width: .42em; margin: -.2em .15em 0; border-width: 0 2px 2px 0; border-radius: 0; rotate: 45deg }
:is(.failed, .timed-out)::before {
  border: 0;
  background: linear-gradient(currentColor 0 0) 50% / 2px 100% no-repeat, linear-gradient(currentColor 0 0) 50% / 100% 2px no-repeat;
  rotate: 45deg;
  scale: 1.2
}
.cancelled::before { height: 0; border-width: 1px; border-radius: 0 }
@media (prefers-reduced-motion: no-preference) { .running::before { animation: spin 1.2s steps(12) infinite } }
@keyframes spin { to { rotate: 1turn } }
.running { color: var(--statuswire-accent, light-dark(#1d4ed8, #8ab8ff)) }
.waiting, .cancelling, .retrying, .stopped-early { color: var(--_warning) }
.completed { color: var(--_success) }
.failed, .timed-out { color: var(--_danger) }
.button, .input {
  min-height: 2.5em;
  padding: .3em .9em;
  border: 1px solid var(--_muted);
  border-radius: var(--_radius);
  background: var(--_background)
}
.button { font-weight: 600 }
.button:hover { box-shadow: 0 0 0 1px var(--_muted) }
.button[aria-disabled=true] { opacity: .5; cursor: default; box-shadow: none }
.button[data-moved] { pointer-events: none }
.primary { border-color: var(--_accent); background: var(--_accent); color: var(--_on-accent) }
.action, .cancel, .earlier, .more, .retry, .tool, .search {
  justify-self: start;
  min-height: 2.2em;
  padding-block: 0;
  border-color: var(--_border);
  font-size: .875em
}
.actions, .actions:empty + .cancel, .actions:empty + [hidden] + .link, .retry { margin-inline-start: auto }
.progress { display: grid; grid-template-columns: minmax(0, 1fr) fit-content(50%); place-items: end start }
.count { grid-column: 2 }
.notes { display: flex; justify-content: space-between; flex-wrap: wrap; gap: 0 1em }
.result-link { justify-self: start; display: flex; align-items: center; text-decoration: none; overflow-wrap: anywhere }
.times { justify-self: start; font-variant-numeric: tabular-nums }
.run > .times { margin-top: -.5em }
.statuses { container-type: inline-size; display: grid; gap: .3em }
.status-list {
  display: grid;
  grid-template-columns: auto minmax(0, 1fr) auto;
  gap: .3em .8em;
  margin: 0;
  padding: 0;
  font-size: .875em
}
.status { display: grid; grid-column: 1 / -1; grid-template-columns: subgrid; place-items: baseline start }
.category, .status-time { color: var(--_muted); font-size: .9em; font-variant-numeric: tabular-nums }
.category { font-weight: 600 }
.status-tool .category { color: var(--_accent) }
.status-error, .status-error .category { color: var(--_danger) }
@container (width < 26em) { .status-time { display: none } }
.earlier-statuses {
  justify-self: start;
  padding: .2em 0;
  border: 0;
  background: none;
  color: var(--_accent);
  font-size: .875em;
  text-decoration: underline
}
.details {
  display: grid;
  grid-template-columns: fit-content(40%) minmax(0, 1fr);
  gap: .2em 1em;
  margin: 0;
  font-size: .9375em
}
dt { color: var(--_muted) }
dd { margin: 0 }
dd bdi { white-space: pre-wrap }
.link { padding: .25em; color: var(--_accent) }
.input { flex: 1 1 8em }
.count { font-variant-numeric: tabular-nums; overflow-wrap: anywhere }
.bar {
  appearance: none;
  grid-column: 1 / -1;
  width: 100%;
  height: .4em;
  overflow: hidden;
  border: 0;
  border-radius: 1em;
  background: var(--_border)
}
.bar::-webkit-progress-bar { background: none }
.bar::-webkit-progress-value { background: var(--_accent) }
.bar::-moz-progress-bar { background: var(--_accent) }
.steps { border-top: 1px solid var(--_border) }
.steps:empty { display: none }
.long { max-height: calc(1.5 * var(--_height)); overflow-y: auto; padding-inline: 4px }
.step {
  grid-template-columns: minmax(0, 1fr) fit-content(30%);
  align-items: center;
  gap: .35em .6em;
  padding: .4em 0;
  border-bottom: 1px solid var(--_border)
}
.step:last-child { border-bottom: 0 }
.step .title { font-weight: 400 }
.step > :not(.head, .times) { grid-column: 1 / -1; padding-inline-start: 1em }
.text {
  max-height: var(--_height);
  overflow-y: auto;
  overflow-anchor: none;
  padding: .6em .8em;
  border-radius: var(--_radius);
  background: color-mix(in srgb, var(--_text) 5%, var(--_background));
  white-space: pre-wrap;
  overflow-wrap: anywhere
}
.search { flex-basis: 12em }
::placeholder { color: var(--_muted) }
.line-number {
  position: absolute; left: 0; width: 6ch; color: #a0acb9; text-align: end; text-decoration: none; white-space: pre
}
.line-number::before { content: attr(data-line) }
.log {
  position: relative;
  padding-left: 7.5ch;
  color-scheme: dark;
  background: #0e1216;
  color: #e7ecf1;
  font: .85em/1.45 var(--_mono)
}
.question, .notice {
  padding: .6em .8em;
  border: 1px solid var(--_border);
  border-radius: var(--_radius);
  background: var(--_background)
}
.question-text { font-weight: 600 }
.open, .temporary, .problem {
  --_tone: var(--_warning);
  border-color: color-mix(in srgb, var(--_tone) 45%, var(--_background));
  background: color-mix(in srgb, var(--_tone) 7%, var(--_background))
}
.problem { --_tone: var(--_danger) }
:host > .notice:not(:last-child) { margin-bottom: .6em }
.loading, .missing { color: var(--_muted) }
@media (width < 30em) {
  .head { column-gap: .4em }
  .run > .head > .title { flex-basis: 100% }
  .run > .head > .cancel { margin-block: -.35em }
  .run > .times { margin-top: -.25em }
  .state, .action, .cancel, .tool { font-size: .8em }
  .tool { padding-inline: .6em }
}
@media (forced-colors: active) { .bar { appearance: auto; height: 1em } }
`;

const sheets = new WeakMap<Document, CSSStyleSheet>();
let extension = "";

/**
 * A constructed sheet needs no exception in a Content-Security-Policy, unlike a style element.
 * It belongs to one document.
 */
export function styleSheet(owner: Document): CSSStyleSheet {
  let sheet = sheets.get(owner);
  if (!sheet) {
    sheets.set(owner, (sheet = new (owner.defaultView ?? window).CSSStyleSheet()));
    sheet.replaceSync(css + extension);
  }
  return sheet;
}

/** Puts the styles of a module that was loaded on demand after the element's own. */
export function extendStyles(owner: Document, styles: string): void {
  extension = styles;
  styleSheet(owner).replaceSync(css + extension);
}
