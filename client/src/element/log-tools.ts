// Searches a whole log, goes to its lines and saves it. This module is loaded on demand, and shares no code.

import type { makeButton } from "./dom.ts";
import type { fill, Labels } from "./labels.ts";
import { countUpTo, errorPattern, literalPattern, LogIndex, marked } from "./log-index.ts";
import type { Span } from "./row.ts";
import type { Screen } from "./screen.ts";

export interface Log {
  readonly name: string;
  readonly box: HTMLElement;
  /** The place for the controls. */
  readonly controls: HTMLElement;
  screen(): Screen;
  /** Resolves when all of the text is loaded. */
  whole(): Promise<void>;
  redraw(): void;
  /** Scrolls to a row, and stays there while text arrives. */
  reveal(row: number): void;
  followEnd(): void;
  /** False once the user has scrolled up. */
  followsEnd(): boolean;
}

export interface Controls {
  readonly field: HTMLInputElement;
  readonly note: HTMLElement;
  readonly labels: Labels;
  readonly url: () => string;
  readonly select: (event: MouseEvent, line: number) => void;
  readonly makeButton: typeof makeButton;
  readonly fill: typeof fill;
}

const matchStyle = { color: "#000", backgroundColor: "#fde68a" };
const currentStyle = { color: "#000", backgroundColor: "#fb923c", outline: "2px solid #fb923c" };
const lineStyle = { color: "#fff", backgroundColor: "#1e40af", outline: "1px solid #1e40af" };
/** How often a growing log is searched again. */
const refreshMillis = 500;
/** A browser may ask the user before it reads the file. */
const downloadMillis = 60_000;

export class LogTools {
  readonly #log: Log;
  readonly #controls: Controls;
  readonly #arrows: readonly HTMLElement[];
  readonly #link = document.createElement("a");
  readonly #end: HTMLElement;
  #index: LogIndex;
  #refreshing: ReturnType<typeof setTimeout> | undefined;
  #pattern: RegExp | undefined;
  /** A result of `LogIndex.find`. */
  #bounds: number[] = [];
  /** The current match, or -1. */
  #match = -1;
  /** The current line and the highlighted one, or 0. */
  #line = 0;
  #selected = 0;
  #problem = "";
  /** The offset that was scrolled to, until the user scrolls away, and the box's measures at that time. */
  #place: { readonly offset: number; readonly top: number; readonly width: number } | undefined;

  constructor(log: Log, controls: Controls) {
    const { field, note, labels } = controls;
    this.#log = log;
    this.#controls = controls;
    this.#index = new LogIndex(log.screen());
    this.#arrows = [this.#makeArrow("↑", labels.previousMatch, -1), this.#makeArrow("↓", labels.nextMatch, 1)];
    this.#link.className = "link";
    this.#link.addEventListener("click", (event) => controls.select(event, this.#line));
    this.#end = controls.makeButton("button tool", labels.toEnd, () => log.followEnd());
    this.#end.hidden = true;
    field.after(...this.#arrows);
    note.after(this.#link, this.#end);
    field.addEventListener("keydown", (event) => {
      if (event.key === "Enter" && !event.isComposing) this.#step(event.shiftKey ? -1 : 1);
      if (event.key === "Escape" && field.value === "") this.search();
    });
    log.box.addEventListener("scroll", () => this.#keepPlace());
    new ResizeObserver(() => requestAnimationFrame(() => this.#keepPlace())).observe(log.box);
    this.#drawControls();
  }

  search(): void {
    const { value } = this.#controls.field;
    this.#find(value === "" ? undefined : literalPattern(value));
  }

  findErrors(): void {
    this.#controls.field.value = "";
    this.#find(errorPattern);
  }

  /** Like `findErrors`, unless the user has begun to read elsewhere or the log has no error. */
  openAtError(): void {
    this.#refresh();
    const isUntouched = this.#isIdle && this.#controls.field.value === "" && this.#log.followsEnd();
    if (isUntouched && this.#index.find(errorPattern).length > 0) this.findErrors();
  }

  select(line: number): void {
    this.#selected = line;
    this.#line = line;
    this.#problem = "";
    this.#refresh();
  }

  /** Goes to the line that a link names. */
  open(link: URLSearchParams, attempt: number): void {
    this.#refresh();
    const line = Number(link.get("line"));
    const offset = this.#index.lineStarts[line - 1];
    if (offset === undefined || Number(link.get("try") ?? attempt) !== attempt) {
      this.#problem = this.#controls.labels.lineMissing;
      return this.#drawControls();
    }
    this.select(line);
    this.#reveal(offset);
    this.#log.box.scrollIntoView({ block: "nearest" });
    this.#log.box.focus({ preventScroll: true });
  }

  download(run: string): void {
    const file = new Blob([new LogIndex(this.#log.screen()).text], { type: "text/plain;charset=utf-8" });
    const href = URL.createObjectURL(file);
    Object.assign(document.createElement("a"), { href, download: `${run}-${this.#log.name}.log` }).click();
    setTimeout(() => URL.revokeObjectURL(href), downloadMillis);
  }

  /** Reports new text. Unless it `continues` the old one, positions have lost their meaning. */
  changed(continues: boolean): void {
    this.#refreshing ??= setTimeout(() => this.#isIdle || this.#refresh(), refreshMillis);
    if (continues) return;
    this.#place = undefined;
    this.#bounds = [];
    this.#match = -1;
    this.#line = 0;
    this.#selected = 0;
    this.#drawControls();
  }

  /** Returns a row's spans with their highlights. */
  mark(spans: Span[], row: number, line: number): Span[] {
    const base = line === this.#selected ? marked(spans, 0, [0], () => lineStyle) : spans;
    const offset = this.#index.rowStarts[row];
    if (offset === undefined) return base;
    return marked(base, offset, this.#bounds, (match) => (match === this.#match ? currentStyle : matchStyle));
  }

  get #isIdle(): boolean {
    return this.#pattern === undefined;
  }

  #makeArrow(arrow: string, label: string, by: number): HTMLElement {
    const button = this.#controls.makeButton("button tool", arrow, () => this.#step(by));
    button.title = label;
    button.setAttribute("aria-label", label);
    return button;
  }

  #find(pattern: RegExp | undefined): void {
    this.#pattern = pattern;
    this.#match = -1;
    this.#line = this.#selected;
    this.#problem = "";
    this.#refresh();
    this.#step(1);
  }

  #refresh(): void {
    if (this.#refreshing !== undefined) this.#index = new LogIndex(this.#log.screen());
    clearTimeout(this.#refreshing);
    this.#refreshing = undefined;
    this.#bounds = this.#pattern ? this.#index.find(this.#pattern) : [];
    this.#match = Math.min(this.#match, this.#bounds.length / 2 - 1);
    this.#drawControls();
    this.#log.redraw();
  }

  #step(by: number): void {
    const count = this.#bounds.length / 2;
    if (count === 0) return;
    this.#match = this.#match + by < 0 ? count - 1 : (this.#match + by) % count;
    const offset = this.#bounds[2 * this.#match] as number;
    this.#line = countUpTo(this.#index.lineStarts, offset);
    this.#drawControls();
    this.#reveal(offset);
  }

  #reveal(offset: number): void {
    const { box } = this.#log;
    this.#end.hidden = false;
    this.#log.reveal(countUpTo(this.#index.rowStarts, offset) - 1);
    // A long row can be higher than the box.
    const isCurrent = ({ style }: HTMLElement): boolean => style.outlineWidth === "2px";
    const match = Array.from(box.querySelectorAll<HTMLElement>("[style]")).find(isCurrent);
    const isBelow = match && match.offsetTop > box.scrollTop + box.clientHeight * 0.8;
    if (isBelow && offset === this.#bounds[2 * this.#match]) box.scrollTop = match.offsetTop - box.clientHeight / 2;
    this.#place = { offset, top: box.scrollTop, width: box.clientWidth };
  }

  /** Lines wrap differently when a phone is turned. */
  #keepPlace(): void {
    const { clientWidth, clientHeight, scrollTop } = this.#log.box;
    if (!this.#place || clientWidth === 0) return;
    if (clientWidth !== this.#place.width) this.#reveal(this.#place.offset);
    else if (Math.abs(scrollTop - this.#place.top) > clientHeight) this.#place = undefined;
  }

  #drawControls(): void {
    const controls = this.#controls;
    const { note, labels } = controls;
    const total = this.#bounds.length / 2;
    const count = total > 0 ? controls.fill(labels.matches, { match: this.#match + 1, total }) : labels.noMatches;
    const text = this.#isIdle ? this.#problem : count;
    if (note.textContent !== text) note.textContent = text;
    for (const arrow of this.#arrows) arrow.hidden = this.#isIdle;
    this.#link.hidden = this.#line === 0 || controls.url() === "";
    this.#link.href = controls.url() + this.#line;
    this.#link.textContent = controls.fill(labels.line, { line: this.#line });
  }
}
