// One part of a run's text, as prose or as a log. It shows the end, and more on request. Only new
// text is parsed and drawn, so a selection and the scroll position survive.

import { entryOf, type Run, shownAttempt } from "../runs/run.ts";
import { defaults } from "./defaults.ts";
import { arrange, keepKeys, make, makeButton, setNames, setText } from "./dom.ts";
import { fill, type Labels } from "./labels.ts";
import { untilLoaded } from "./loading.ts";
import type { LogBar } from "./log-bar.ts";
import type { Log } from "./log-tools.ts";
import { RowView } from "./row-view.ts";
import type { Screen } from "./screen.ts";
import { firstBytes } from "./tail.ts";
import { Terminal } from "./terminal.ts";

/** How much is shown at first. A row counts as at least `shortRow` characters. */
const firstCharacters = 80_000;
const shortRow = 80;
/** While the user reads further up, so many new rows are drawn, and more when the user reaches them. */
const rowsBelow = 3_000;
/** So many rows are drawn on each side of a match. */
const rowsAround = 300;
export const logNames = /^(output|logs?|stdout|stderr)$/;
let barModule: Promise<{ LogBar: typeof LogBar }> | undefined;

export class PartView implements Log {
  readonly element: HTMLElement;
  readonly controls = make("div", "controls log-tools");
  readonly name: string;
  readonly #labels: Labels;
  readonly #loadEarlier: () => void;
  readonly #label: HTMLElement;
  readonly #earlier: HTMLElement;
  readonly #content = make("div", "");
  readonly box = make("div", "text", this.#content);
  #terminal = new Terminal();
  #text = "";
  /** How many bytes before the text are not loaded. */
  #omitted = 0;
  /** The callers of `whole`. */
  readonly #waiting: (() => void)[] = [];
  /** What the bar draws once its module has loaded. */
  #barRun: Run | undefined;
  #bar: LogBar | undefined;
  #rows = new Map<number, RowView>();
  #first = 0;
  /** No row is drawn from this one on. */
  #limit = rowsBelow;
  #characters = firstCharacters;
  #followsEnd = true;
  #scrollTop = 0;
  #height = 0;
  #revealedTop = -1;

  constructor(name: string, labels: Labels, loadEarlier: () => void) {
    this.name = name;
    this.#labels = labels;
    this.#loadEarlier = loadEarlier;
    this.#label = make("bdi", "note part-name", name);
    this.#earlier = makeButton("button earlier", labels.showEarlier, () => void this.#showEarlier());
    this.element = make("div", "stack", this.#label, this.controls, this.#earlier, this.box);
    const box = this.box;
    box.tabIndex = 0; // it scrolls
    box.setAttribute("role", "group");
    box.setAttribute("aria-label", fill(labels.text, { part: name }));
    box.addEventListener("scroll", () => this.#noteScroll());
    box.addEventListener("keydown", ({ key }) => {
      if (key === "End") this.followEnd();
    });
    // This also covers a box that was hidden while its text arrived.
    const observer = new ResizeObserver(() => this.#keepEnd());
    observer.observe(this.#content);
    observer.observe(box);
  }

  draw(text: string, isNamed: boolean, run: Run): void {
    const omitted = entryOf(run.omitted ?? {}, this.name) ?? 0;
    const hasChanged = text !== this.#text || omitted !== this.#omitted;
    this.#label.hidden = !isNamed;
    this.element.hidden = text === "" && !omitted;
    if (hasChanged) this.#read(text, omitted);
    const isLog = this.#terminal.hasCodes || logNames.test(this.name);
    if (isLog === this.controls.hidden) this.screen().firstChanged = 0;
    this.controls.hidden = !isLog;
    if (isLog) void this.#drawBar(run);
    setNames(this.box, isLog ? "text log" : "text");
    this.box.dir = isLog ? "ltr" : "auto";
    if (hasChanged) this.#drawRows();
    if (!omitted) for (const resolve of this.#waiting.splice(0)) resolve();
    else if (omitted <= (defaults.eagerBytes ?? 0)) this.#loadEarlier();
  }

  screen(): Screen {
    return this.#terminal.screen;
  }

  async whole(): Promise<void> {
    if (!this.#omitted) return;
    this.#loadEarlier();
    await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  redraw(): void {
    this.#noteScroll();
    this.screen().firstChanged = 0;
    this.#drawRows();
  }

  reveal(row: number): void {
    const { box } = this;
    this.#followsEnd = false;
    this.#characters = firstCharacters;
    this.#first = this.#rowBefore(row, rowsAround * shortRow);
    this.#limit = row + rowsAround;
    this.screen().firstChanged = 0;
    this.#drawRows();
    box.scrollTop = (this.#rows.get(row)?.element.offsetTop ?? 0) - box.clientHeight / 3;
    this.#revealedTop = box.scrollTop;
  }

  followEnd(): void {
    this.#followsEnd = true;
    this.#drawRows();
    this.#keepEnd();
  }

  followsEnd(): boolean {
    this.#noteScroll(); // its event may be yet to come
    return this.#followsEnd;
  }

  /** Until the module has loaded, the log has no controls. */
  async #drawBar(newest: Run): Promise<void> {
    const isWaiting = this.#barRun;
    this.#barRun = newest;
    if (isWaiting) return;
    const loaded = await (barModule ??= untilLoaded(() => import("./log-bar.ts")));
    const run = this.#barRun;
    this.#barRun = undefined;
    if (!this.#bar) {
      const kit = { make, makeButton, keepKeys, fill, shownAttempt, opensAtError: defaults.opensAtError };
      this.#bar = new loaded.LogBar(this, run, this.#labels, kit);
      this.redraw();
    }
    this.#bar.draw(run, !this.#omitted);
  }

  /** All loaded text is parsed, because a line's number depends on the codes before it. */
  #read(text: string, omitted: number): void {
    this.#noteScroll(); // its event may be yet to come
    const start = omitted ? 0 : firstBytes(text, this.#omitted).length;
    const continues = text.startsWith(this.#text, start);
    if (continues) this.#terminal.write(text.slice(start + this.#text.length));
    this.#text = text;
    this.#omitted = omitted;
    this.#bar?.tools?.changed(continues);
    if (continues && start === 0) return;
    const { length } = this.screen().rows;
    this.#terminal = new Terminal();
    this.#terminal.write(text);
    if (!continues) return this.#chooseLastRows();
    // Earlier text has arrived. The drawn rows stay.
    const shift = this.screen().rows.length - length;
    this.#rows = new Map(Array.from(this.#rows, ([index, row]) => [index + shift, row]));
    this.#first = Math.max(0, this.#first + shift);
    this.#limit += shift;
  }

  #keepEnd(): void {
    const box = this.box;
    if (this.#followsEnd) box.scrollTop = box.scrollHeight;
    [this.#scrollTop, this.#height] = [box.scrollTop, box.clientHeight];
  }

  #noteScroll(): void {
    const { scrollHeight, scrollTop, clientHeight } = this.box;
    if (clientHeight === 0 || clientHeight !== this.#height) return; // resizing scrolls it too
    const isAtEnd = scrollHeight - scrollTop - clientHeight < 8;
    if (isAtEnd && this.#limit < this.#terminal.screen.rows.length) {
      this.#limit += rowsBelow;
      return this.#drawRows();
    }
    // Text may have arrived since the box was scrolled to its end, so only a move upwards leaves it.
    const hasReachedEnd = isAtEnd && scrollTop !== this.#revealedTop;
    this.#followsEnd = hasReachedEnd || (this.#followsEnd && scrollTop >= this.#scrollTop);
    this.#scrollTop = scrollTop;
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
    for (let left = characters; first > 0 && left > 0;) {
      left -= Math.max(shortRow, rows[--first]?.cells.reduce((sum, { text }) => sum + text.length, 0) ?? 0);
    }
    return first;
  }

  /** No row is removed while the user reads further up. */
  #drawRows(): void {
    const { screen } = this.#terminal;
    const known = this.#rows;
    if (this.#followsEnd || this.#first >= screen.rows.length) this.#chooseLastRows();
    this.#rows = new Map();
    const bar = this.#omitted || this.controls.hidden ? undefined : this.#bar; // numbers need the whole text
    const url = bar?.url() ?? "";
    let line = 0;
    for (let index = 0; index < Math.min(this.#limit, screen.rows.length); index++) {
      const beginsLine = !screen.rows[index - 1]?.isWrapped;
      if (beginsLine) line++;
      if (index < this.#first) continue;
      const row = known.get(index) ?? new RowView();
      this.#rows.set(index, row);
      if (index < screen.firstChanged && known.has(index)) continue;
      const spans = screen.spansAt(index);
      const number = beginsLine ? bar?.number(row.element, line, url) : undefined;
      row.draw(bar?.tools?.mark(spans, index, line) ?? spans, number);
    }
    screen.firstChanged = Infinity;
    arrange(
      this.#content,
      Array.from(this.#rows.values(), ({ element }) => element),
    );
    this.#earlier.hidden = this.#first + this.#omitted === 0;
  }

  async #showEarlier(): Promise<void> {
    setText(this.#earlier, this.#labels.loading);
    await this.whole();
    setText(this.#earlier, this.#labels.showEarlier);
    const { box } = this;
    const height = box.scrollHeight;
    const more = this.#characters * 3;
    this.#followsEnd = false;
    this.#characters += more;
    this.#first = this.#rowBefore(this.#first, more);
    this.#drawRows();
    box.scrollTop = box.scrollHeight - height - box.clientHeight / 2;
    box.focus({ preventScroll: true });
  }
}
