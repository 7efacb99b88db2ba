// The styles of Markdown, which are loaded with its parser. They follow those of styles.ts.

export const styles = `
.markdown { display: grid; gap: .6em; max-height: none; white-space: normal }
.markdown * { margin: 0 }
.markdown :is(h2, h3, h4, h5, h6) { font-size: 1em }
.markdown h2 { font-size: 1.1em }
.markdown a { color: var(--_accent) }
.markdown :is(ul, ol) { padding: 0 }
.markdown li { margin-inline-start: 1.6em }
pre, code { padding: .1em .3em; border-radius: 4px; background: var(--_background); font: .875em/1.45 var(--_mono); white-space: pre-wrap }
pre { padding: .6em .8em; direction: ltr }
blockquote { padding-inline-start: .8em; border-inline-start: 3px solid var(--_border); color: var(--_muted) }
table { display: block; overflow-x: auto; border-collapse: collapse; overflow-wrap: normal; font-size: .9375em }
th, td { padding: .25em .6em; border-bottom: 1px solid var(--_border); text-align: start }
`;
