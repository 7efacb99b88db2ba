// A part as Markdown. Elements are made from the parser's tokens, so no text is ever read as HTML.

import { arrange, make } from "./dom.ts";
import { fill, type Labels } from "./labels.ts";
import { setUrl, webUrlOf } from "./links.ts";
import { logNames } from "./text.ts";

/** What is used of markdown-it's tokens. An application does not have the library's own types. */
export interface Token {
  readonly type: string;
  readonly tag: string;
  readonly nesting: number;
  readonly content: string;
  readonly block: boolean;
  readonly hidden: boolean;
  readonly children: readonly Token[] | null;
  attrGet(name: string): string | number | null;
}

/** The whole text is parsed again after each change. */
const maxCharacters = 50_000;
let parser: ((text: string) => Token[]) | undefined;

/** If the parser cannot be loaded, text stays plain. */
export async function loadMarkdown(): Promise<void> {
  parser ??= (await import("./markdown-parser.ts").catch(() => undefined))?.parse;
}

export const canShowMarkdown = (name: string, text: string): boolean =>
  parser !== undefined && text.length <= maxCharacters && !logNames.test(name) && !text.includes("\u001b");

export class MarkdownView {
  readonly element: HTMLElement;
  readonly #label: HTMLElement;
  readonly #box = make("div", "text markdown");
  #text = "";

  constructor(name: string, labels: Labels) {
    this.#label = make("bdi", "note part-name", name);
    this.#box.dir = "auto";
    this.#box.setAttribute("role", "group");
    this.#box.setAttribute("aria-label", fill(labels.text, { part: name }));
    this.element = make("div", "stack", this.#label, this.#box);
  }

  draw(text: string, isNamed: boolean): void {
    this.#label.hidden = !isNamed;
    this.element.hidden = text === "";
    if (text === this.#text) return;
    this.#text = text;
    const fresh = make("div", "");
    append(fresh, parser?.(text) ?? []);
    // An unchanged block stays, with its selection.
    const known = this.#box.children;
    arrange(this.#box, Array.from(fresh.children, (block, i) => (known[i]?.isEqualNode(block) ? known[i] : block)));
  }
}

function append(root: Element, tokens: readonly Token[]): void {
  let parent = root;
  for (const token of tokens) {
    if (token.hidden) continue;
    if (token.type === "inline") append(parent, token.children ?? []);
    else if (token.nesting < 0) parent = parent.parentElement ?? root;
    else if (token.nesting > 0) parent = parent.appendChild(elementOf(token));
    else parent.append(token.tag ? elementOf(token) : token.content);
  }
}

/** An image becomes a link, because a request for it could carry the text to another server. */
function elementOf(token: Token): HTMLElement {
  const { tag, content, block } = token;
  if (tag === "a" || tag === "img") {
    const href = webUrlOf(token.attrGet(tag === "a" ? "href" : "src"));
    return href ? setUrl(make("a", "", tag === "a" ? "" : content || href), href) : make("span", "", content);
  }
  if (tag === "code") return make(block ? "pre" : "code", "", content);
  const element = document.createElement(tag === "h1" ? "h2" : tag); // the first level is the page's
  if (tag === "ol") element.setAttribute("start", `${token.attrGet("start") ?? 1}`);
  if (tag === "table") element.tabIndex = 0; // it scrolls
  element.style.textAlign = `${token.attrGet("style") ?? ""}`.replace("text-align:", "");
  return element;
}
