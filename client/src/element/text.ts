// One part of a run's text, as prose or as a log. It shows the end, and more on request. Only new
// text is parsed and drawn, so a selection and the scroll position survive.

import { arrange, make, makeButton, setNames, setText } from "./dom.ts";
import { fill, type Labels } from "./labels.ts";
import type { Span } from "./row.ts";
import { firstBytes } from "./tail.ts";
import { Terminal, terminalAt } from "./terminal.ts";

/** How much is shown at first. A row counts as at least `shortRow` characters. */
const firstCharacters = 80_000;
const shortRow = 80;
/** Codes and rewritten lines take no room, so it reads this many times more than it shows. */
const readAhead = 3;
/** While the user reads further up, so many new rows are drawn, and more when the user reaches them. */
const rowsBelow = 3_000;
export const logNames = /^(output|logs?|stdout|stderr)$/;

export class PartView {
  readonly element: HTMLElement;
  readonly #name: string;
  readonly #labels: Labels;
  readonly #loadEarlier: () => void;
  readonly #label: HTMLElement;
  readonly #earlier: HTMLElement;
  readonly #content = make("div", "");
  readonly #box = make("div", "text", this.#content);
  #terminal = new Terminal();
  #text = "";
  /** How many bytes before the text are not loaded. */
  #omitted = 0;
  #awaitsEarlier = false;
  /** Where in the text the terminal begins. */
  #offset = 0;
  #rows = new Map<number, RowView>();
  #first = 0;
  /** No row is drawn from this one on. */
  #limit = rowsBelow;
  #characters = firstCharacters;
  #followsEnd = true;
  #scrollTop = 0;
  #height = 0;

  constructor(name: string, labels: Labels, loadEarlier: () => void) {
    [this.#name, this.#labels, this.#loadEarlier] = [name, labels, loadEarlier];
    this.#label = make("bdi", "note part-name", name);
    this.#earlier = makeButton("button earlier", labels.showEarlier, () => this.#showEarlier());
    this.element = make("div", "stack", this.#label, this.#earlier, this.#box);
    const box = this.#box;
    box.tabIndex = 0; // it scrolls
    box.setAttribute("role", "group");
    box.setAttribute("aria-label", fill(labels.text, { part: name }));
    box.addEventListener("scroll", () => this.#noteScroll());
    box.addEventListener("keydown", ({ key }) => {
      if (key !== "End") return;
      this.#followsEnd = true;
      this.#drawRows();
      this.#keepEnd();
    });
    // This also covers a box that was hidden while its text arrived.
    const observer = new ResizeObserver(() => this.#keepEnd());
    observer.observe(this.#content);
    observer.observe(box);
  }

  draw(text: string, isNamed: boolean, omitted = 0): void {
    this.#label.hidden = !isNamed;
    this.element.hidden = text === "" && !omitted;
    if (text === this.#text && omitted === this.#omitted) return;
    this.#noteScroll(); // its event may be yet to come
    // Earlier text that has arrived changes no row.
    const start = omitted ? 0 : firstBytes(text, this.#omitted).length;
    const added = text.slice(start + this.#text.length);
    const continues = text.startsWith(this.#text, start);
    [this.#text, this.#omitted] = [text, omitted];
    this.#offset += start;
    if (continues && (!this.#followsEnd || added.length <= this.#characters * readAhead)) this.#terminal.write(added);
    else this.#readEnd();
    const isLog = this.#terminal.hasCodes || logNames.test(this.#name);
    setNames(this.#box, isLog ? "text log" : "text");
    this.#box.dir = isLog ? "ltr" : "auto";
    this.#drawRows();
    if (this.#awaitsEarlier && !omitted) this.#showEarlier();
  }

  #keepEnd(): void {
    const box = this.#box;
    if (this.#followsEnd) box.scrollTop = box.scrollHeight;
    [this.#scrollTop, this.#height] = [box.scrollTop, box.clientHeight];
  }

  #noteScroll(): void {
    const { scrollHeight, scrollTop, clientHeight } = this.#box;
    if (clientHeight === 0 || clientHeight !== this.#height) return; // resizing scrolls it too
    const isAtEnd = scrollHeight - scrollTop - clientHeight < 8;
    if (isAtEnd && this.#limit < this.#terminal.screen.rows.length) {
      this.#limit += rowsBelow;
      return this.#drawRows();
    }
    // Text may have arrived since the box was scrolled to its end, so only a move upwards leaves it.
    this.#followsEnd = isAtEnd || (this.#followsEnd && scrollTop >= this.#scrollTop);
    this.#scrollTop = scrollTop;
  }

  #readEnd(): void {
    this.#readFrom(this.#text.length - this.#characters * readAhead);
    this.#chooseLastRows();
  }

  #readFrom(offset: number): void {
    this.#offset = Math.max(0, offset);
    this.#terminal = terminalAt(this.#text, this.#offset);
    this.#rows.clear();
  }

  #chooseLastRows(): void {
    const { length } = this.#terminal.screen.rows;
    this.#first = this.#rowBefore(length, this.#characters);
    this.#limit = length + rowsBelow;
  }

  /** The row that is about so many characters before another. */
  #rowBefore(end: number, characters: number): number {
    const { rows } = this.#terminal.screen;
    let first = end;
    for (let left = characters; first > 0 && left > 0; ) left -= Math.max(shortRow, rows[--first]?.cells.reduce((sum, { text }) => sum + text.length, 0) ?? 0);
    return first;
  }

  /** No row is removed while the user reads further up. */
  #drawRows(): void {
    const { screen } = this.#terminal;
    const known = this.#rows;
    if (this.#followsEnd || this.#first >= screen.rows.length) this.#chooseLastRows();
    this.#rows = new Map();
    for (let index = this.#first; index < Math.min(this.#limit, screen.rows.length); index++) {
      const row = known.get(index) ?? new RowView();
      if (index >= screen.firstChanged || !known.has(index)) row.draw(screen.spansAt(index));
      this.#rows.set(index, row);
    }
    screen.firstChanged = Infinity;
    arrange(this.#content, Array.from(this.#rows.values(), ({ element }) => element));
    this.#earlier.hidden = this.#first + this.#offset + this.#omitted === 0;
  }

  #showEarlier(): void {
    this.#awaitsEarlier = this.#omitted > 0;
    setText(this.#earlier, this.#awaitsEarlier ? this.#labels.loading : this.#labels.showEarlier);
    if (this.#awaitsEarlier) return this.#loadEarlier();
    const box = this.#box;
    const [height, { length }, more] = [box.scrollHeight, this.#terminal.screen.rows, this.#characters * 3];
    this.#followsEnd = false;
    this.#characters += more;
    if (this.#offset > 0) this.#readFrom(this.#offset - more * readAhead);
    const shift = this.#terminal.screen.rows.length - length;
    this.#first = this.#rowBefore(Math.max(0, this.#first + shift), more);
    this.#limit += shift;
    this.#drawRows();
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
