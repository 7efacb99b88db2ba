// A part as Markdown. The parser, and what draws its tokens, are loaded on demand.

import { defaults } from "./defaults.ts";
import { make } from "./dom.ts";
import { fill, type Labels } from "./labels.ts";
import { setUrl, workerUrlOf } from "./links.ts";
import { untilLoaded } from "./loading.ts";
import type { MakeLink } from "./markdown-dom.ts";
import { extendStyles } from "./styles.ts";
import { logNames } from "./text.ts";

/** The whole text is parsed again after each change. */
const maxCharacters = 50_000;
let drawMarkdown: ((box: Element, text: string, makeLink: MakeLink) => void) | undefined;
let parser: Promise<{ draw: typeof drawMarkdown; styles: string }> | undefined;

/** Until the parser has loaded, text stays plain. */
export async function loadMarkdown(content: Element): Promise<void> {
  const loaded = await (parser ??= untilLoaded(() => import("./markdown-parser.ts")));
  drawMarkdown = loaded.draw;
  extendStyles(content.ownerDocument, loaded.styles);
}

export const canShowMarkdown = (name: string, text: string): boolean =>
  drawMarkdown !== undefined && text.length <= maxCharacters && !logNames.test(name) && !text.includes("\u001b");

export class MarkdownView {
  readonly element: HTMLElement;
  readonly #label: HTMLElement;
  readonly #box = make("div", "text markdown");
  #text = "";
  #deadPaths: number | undefined;

  constructor(name: string, labels: Labels) {
    this.#label = make("bdi", "note part-name", name);
    this.#box.setAttribute("role", "group");
    this.#box.setAttribute("aria-label", fill(labels.text, { part: name }));
    this.element = make("div", "stack", this.#label, this.#box);
  }

  draw(text: string, isNamed: boolean): void {
    this.#label.hidden = !isNamed;
    this.element.hidden = text === "";
    if (text === this.#text && defaults.deadPaths?.size === this.#deadPaths) return;
    this.#text = text;
    this.#deadPaths = defaults.deadPaths?.size;
    drawMarkdown?.(this.#box, text, makeLink);
  }
}

function makeLink(address: unknown): HTMLAnchorElement | undefined {
  const href = workerUrlOf(address);
  return href ? setUrl(make("a", ""), href) : undefined;
}
