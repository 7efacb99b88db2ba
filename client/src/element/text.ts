// One part of a run's text, as prose or as a log. It shows the end, and more on request. Only new
// text is parsed and drawn, so a selection and the scroll position survive.

import { arrange, make, makeButton, setNames } from "./dom.ts";
import { fill, type Labels } from "./labels.ts";
import { type Span, Terminal, terminalAt } from "./terminal.ts";

/** How much is shown at first. A row counts as at least `shortRow` characters. */
const firstCharacters = 80_000;
const shortRow = 80;
/** Codes and rewritten lines take no room, so it reads this many times more than it shows. */
const readAhead = 3;
const logNames = /^(output|logs?|stdout|stderr)$/;

export class PartView {
  readonly element: HTMLElement;
  readonly #name: string;
  readonly #label: HTMLElement;
  readonly #earlier: HTMLElement;
  readonly #content = make("div", "");
  readonly #box = make("div", "text", this.#content);
  #terminal = new Terminal();
  #text = "";
  /** Where in the text the terminal begins. */
  #offset = 0;
  #rows = new Map<number, RowView>();
  #first = 0;
  #characters = firstCharacters;
  #followsEnd = true;
  #scrollTop = 0;

  constructor(name: string, labels: Labels) {
    this.#name = name;
    this.#label = make("bdi", "note part-name", name);
    this.#earlier = makeButton("button earlier", labels.showEarlier, () => this.#showEarlier());
    this.element = make("div", "stack", this.#label, this.#earlier, this.#box);
    const box = this.#box;
    box.tabIndex = 0; // it scrolls
    box.setAttribute("role", "group");
    box.setAttribute("aria-label", fill(labels.text, { part: name }));
    box.addEventListener("scroll", () => {
      // Text may have arrived since the box was scrolled to its end, so only a move upwards leaves it.
      this.#followsEnd = box.scrollHeight - box.scrollTop - box.clientHeight < 8 || (this.#followsEnd && box.scrollTop >= this.#scrollTop);
      this.#scrollTop = box.scrollTop;
    });
    // This also covers a box that was hidden while its text arrived.
    new ResizeObserver(() => {
      if (this.#followsEnd) box.scrollTop = box.scrollHeight;
      this.#scrollTop = box.scrollTop;
    }).observe(this.#content);
  }

  draw(text: string, isNamed: boolean): void {
    this.#label.hidden = !isNamed;
    this.element.hidden = text === "";
    if (text === this.#text) return;
    const before = this.#text;
    const { settled } = this.#terminal;
    this.#text = text;
    if (text.startsWith(before) && text.length - before.length <= this.#characters * readAhead) this.#terminal.write(text.slice(before.length));
    else this.#readEnd();
    const isLog = this.#terminal.hasCodes || logNames.test(this.#name);
    setNames(this.#box, isLog ? "text log" : "text");
    this.#box.dir = isLog ? "ltr" : "auto";
    // While the user reads earlier text, more of it is kept.
    const first = this.#followsEnd ? this.#rowBefore(this.#characters) : Math.max(this.#first, this.#rowBefore(this.#characters * 3));
    this.#drawRows(Math.min(first, this.#terminal.rows.length - 1), settled);
  }

  #readEnd(): void {
    this.#offset = Math.max(0, this.#text.length - this.#characters * readAhead);
    this.#terminal = terminalAt(this.#text, this.#offset);
    this.#rows.clear();
    this.#first = 0;
  }

  /** The first of the last rows that have about so many characters. */
  #rowBefore(characters: number): number {
    const { rows } = this.#terminal;
    let first = rows.length;
    for (let left = characters; first > 0 && left > 0; ) left -= Math.max(shortRow, rows[--first]?.reduce((sum, { text }) => sum + text.length, 0) ?? 0);
    return first;
  }

  #drawRows(first: number, firstChanged: number): void {
    const known = this.#rows;
    this.#rows = new Map();
    for (const [offset, spans] of this.#terminal.rows.slice(first).entries()) {
      const index = first + offset;
      const row = known.get(index) ?? new RowView();
      if (index >= firstChanged || !known.has(index)) row.draw(spans);
      this.#rows.set(index, row);
    }
    arrange(this.#content, Array.from(this.#rows.values(), ({ element }) => element));
    this.#first = first;
    this.#earlier.hidden = first === 0 && this.#offset === 0;
  }

  #showEarlier(): void {
    const box = this.#box;
    const height = box.scrollHeight;
    this.#followsEnd = false;
    this.#characters *= 4;
    if (this.#offset > 0) this.#readEnd();
    this.#drawRows(this.#rowBefore(this.#characters), Infinity);
    box.scrollTop = box.scrollHeight - height - box.clientHeight / 2;
    box.focus({ preventScroll: true });
  }
}

class RowView {
  readonly element = make("span", "");
  #drawn: readonly Span[] = [];

  draw(spans: readonly Span[]): void {
    const children = spans.map(({ text, style }, i) => {
      const [child, before] = [this.element.children[i], this.#drawn[i]];
      if (child && before?.style === style && text.startsWith(before.text)) {
        (child.firstChild as Text).appendData(text.slice(before.text.length));
        return child;
      }
      const span = make("span", "", text);
      Object.assign(span.style, style); // a Content-Security-Policy allows this, unlike the attribute
      return span;
    });
    arrange(this.element, children);
    this.#drawn = [...spans];
  }
}
