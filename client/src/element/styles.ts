// The element's styles. They follow the page's font and `color-scheme`.

const css = `
:host {
  --_background: var(--statuswire-background, light-dark(#fff, #161b21));
  --_text: var(--statuswire-color, light-dark(#17202b, #e7ecf1));
  --_muted: var(--statuswire-muted, light-dark(#55606e, #a0acb9));
  --_border: var(--statuswire-border, light-dark(#d8dde4, #323b46));
  --_accent: var(--statuswire-accent, light-dark(#0f766e, #2dd4bf));
  --_on-accent: var(--statuswire-on-accent, light-dark(#fff, #06201d));
  --_success: var(--statuswire-success, light-dark(#15803d, #4ade80));
  --_warning: var(--statuswire-warning, light-dark(#854d0e, #fbbf24));
  --_danger: var(--statuswire-danger, light-dark(#b91c1c, #f98f86));
  --_radius: var(--statuswire-radius, 8px);
  --_height: var(--statuswire-text-height, 20em);
  display: block;
  min-width: 0;
  color: var(--_text);
  line-height: 1.45;
}
* { box-sizing: border-box; min-width: 0 }
:host([hidden]), [hidden], :is(.stack, .runs, .note, .error):empty { display: none !important }
:focus-visible { outline: 2px solid var(--_accent); outline-offset: 2px }
:is(.stack, .runs, .steps):focus { outline: none }
bdi, p { margin: 0; overflow-wrap: anywhere; white-space: pre-line }
.stack, .runs, .run, .step, .question { display: grid; grid-template-columns: minmax(0, 1fr); gap: .6em }
.head, .controls, .progress, .notice { display: flex; flex-wrap: wrap; align-items: center; gap: .35em .6em }
.note, .error, .state, .notice, .link { font-size: .875em }
.note { color: var(--_muted) }
.error { white-space: pre-wrap }
.error:not(.note) { color: var(--_danger) }
.run { padding: .8em 1em; border: 1px solid var(--_border); border-radius: calc(1.5 * var(--_radius)); background: var(--_background) }
.title { font-weight: 600 }
button, input { font: inherit; color: inherit }
button { cursor: pointer }
button.title { display: flex; align-items: center; gap: .55em; min-height: 1.7em; padding: 0; border: 0; background: none; text-align: start }
button.title::before { content: ""; flex: none; width: .45em; height: .45em; border: solid var(--_muted); border-width: 0 2px 2px 0; rotate: -45deg }
button.title[aria-expanded=true]::before { rotate: 45deg }
.state { padding: 0 .65em; border: 1px solid; border-radius: 1em; color: var(--_muted); font-weight: 600 }
.running { color: var(--_accent) }
.waiting, .cancelling { color: var(--_warning) }
.completed { color: var(--_success) }
.failed, .timed-out { color: var(--_danger) }
.button, .input { min-height: 2.5em; padding: .3em .9em; border: 1px solid var(--_muted); border-radius: var(--_radius); background: var(--_background) }
.button { font-weight: 600 }
.button:hover { box-shadow: 0 0 0 1px var(--_muted) }
.button[aria-disabled=true] { opacity: .5; cursor: default; box-shadow: none }
.button[data-moved] { pointer-events: none }
.primary { border-color: var(--_accent); background: var(--_accent); color: var(--_on-accent) }
.cancel, .earlier, .more, .retry { justify-self: start; min-height: 2.2em; padding-block: 0; border-color: var(--_border); font-size: .875em }
.cancel, .cancel[hidden] + .link, .count, .retry { margin-inline-start: auto }
.link { padding: .25em; color: var(--_accent) }
.input { flex: 1 1 8em }
.count { font-variant-numeric: tabular-nums; overflow-wrap: anywhere }
.bar { appearance: none; flex: 1 0 100%; height: .4em; overflow: hidden; border: 0; border-radius: 1em; background: var(--_border) }
.bar::-webkit-progress-bar { background: none }
.bar::-webkit-progress-value { background: var(--_accent) }
.bar::-moz-progress-bar { background: var(--_accent) }
.steps { border-top: 1px solid var(--_border) }
.steps:empty { display: none }
.long { max-height: calc(1.5 * var(--_height)); overflow-y: auto; padding-inline: 4px }
.step { gap: .35em; padding: .4em 0; border-bottom: 1px solid var(--_border) }
.step .title { font-weight: 400 }
.step .body { padding-inline-start: 1em }
.text { max-height: var(--_height); overflow-y: auto; overflow-anchor: none; padding: .6em .8em; border-radius: var(--_radius); background: color-mix(in srgb, var(--_text) 5%, var(--_background)); white-space: pre-wrap; overflow-wrap: anywhere }
.log { color-scheme: dark; background: #0e1216; color: #e7ecf1; font: .85em/1.45 var(--statuswire-log-font, ui-monospace, Menlo, Consolas, "DejaVu Sans Mono", monospace) }
.question, .notice { padding: .6em .8em; border: 1px solid var(--_border); border-radius: var(--_radius); background: var(--_background) }
.question-text { font-weight: 600 }
.open, .temporary, .problem { --_tone: var(--_warning); border-color: color-mix(in srgb, var(--_tone) 45%, var(--_background)); background: color-mix(in srgb, var(--_tone) 7%, var(--_background)) }
.problem { --_tone: var(--_danger) }
:host > .notice:not(:last-child) { margin-bottom: .6em }
.loading, .missing { color: var(--_muted) }
@media (forced-colors: active) { .bar { appearance: auto; height: 1em } }
`;

const sheets = new WeakMap<Document, CSSStyleSheet>();

/** A constructed sheet needs no exception in a Content-Security-Policy, unlike a style element. It belongs to one document. */
export function styleSheet(owner: Document): CSSStyleSheet {
  let sheet = sheets.get(owner);
  if (!sheet) {
    sheets.set(owner, (sheet = new (owner.defaultView ?? window).CSSStyleSheet()));
    sheet.replaceSync(css);
  }
  return sheet;
}
