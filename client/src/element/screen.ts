// The rows of a terminal and its cursor (ECMA-48, 8.3). Pure. It differs from a real terminal so
// that a log keeps its lines: clearing the screen begins a new one below, and nothing scrolls away.

import type { Style } from "./pen.ts";
import { blanks, joined, plain, Row, type Span } from "./row.ts";

/** If the terminal's width is unknown, a longer line continues in another row, so that a view can show its end. */
const width = 2_000;
/** The cursor reaches so many of the last rows, and moves to at most this column in an empty row. */
const reach = 250;
const wide = /(?!\p{RI})[\p{EPres}\p{Ideo}\u2e80-\ua4cf\uac00-\ud7a3\ufe30-\ufe6f\uff01-\uff60\uffe0-\uffe6]/u;
const combining = /[\p{Mn}\p{Cf}]/u;

export class Screen {
  readonly rows = [new Row()];
  /** The first row that may have changed since a view has set this to Infinity. */
  firstChanged = 0;
  /** The rows before this one no longer change. */
  #top = 0;
  /** Where the screen was last cleared. */
  #origin = 0;
  #y = 0;
  #x = 0;
  #saved: [y: number, x: number] | undefined;
  /** Whether the last command was H. With J after it, that is another way to clear the screen. */
  #isHome = false;
  /** Grows by one with each line and command, so that a short output cannot make many rows. */
  #maxY = reach;
  #columns = width;
  /** Each one costs as much as a screen of output. */
  #reflowsLeft = 100;

  /** A row's text, with a line feed if a line ends there. */
  spansAt(index: number): Span[] {
    const { cells, isWrapped } = this.rows[index] as Row;
    return joined(
      isWrapped || index === this.rows.length - 1
        ? cells
        : [...cells, { text: "\n", style: cells.at(-1)?.style ?? plain }],
    );
  }

  print(characters: string, style: Style): void {
    let row = this.#edit();
    for (const text of characters) {
      const columns = this.#columnsOf(text);
      if (columns <= 0) {
        const at = row.cells.findLastIndex((cell, i) => i < this.#x && cell.text);
        const base = row.cells[at];
        if (base) row.cells[at] = { ...base, text: base.text + text };
        continue;
      }
      if (this.#x + columns > this.#columns) {
        this.endRow(true);
        row = this.#edit();
      }
      if (columns === 1 && this.#x === row.cells.length) row.cells.push({ text, style });
      else if (text !== "\t" || this.#x >= row.cells.length) {
        row.splice(
          this.#x,
          columns,
          blanks(columns).map((_, i) => ({ text: i ? "" : text, style })),
        );
      }
      this.#x += columns;
    }
  }

  /** A character without a column joins the one before it. A tab ends at the last column. */
  #columnsOf(character: string): number {
    if (character === "\t") return Math.min(8 - (this.#x % 8), this.#columns - 1 - this.#x);
    if (character < "\u0300") return 1;
    if (this.#x > 0 && combining.test(character)) return 0;
    return wide.test(character) ? 2 : 1;
  }

  /** Sets the terminal's width, and wraps the rows in reach again. The cursor stays with its character. */
  resize(columns: number): void {
    if (columns === this.#columns || columns < 2 || columns > width) return;
    this.#columns = columns;
    if (this.#reflowsLeft-- <= 0) return;
    this.#edit();
    const cursorRow = this.#y - this.#top;
    const cursorColumn = this.#x;
    const rows = this.rows.splice(this.#top);
    const printAll = (cells: readonly Span[]): void => cells.forEach(({ text, style }) => this.print(text, style));
    let y = 0;
    let x = 0;
    this.#move(0, 0);
    rows.forEach(({ cells, isWrapped }, i) => {
      printAll(cells.slice(0, cursorColumn));
      if (i === cursorRow) {
        y = this.#y;
        x = this.#x + Math.max(0, cursorColumn - cells.length);
      }
      printAll(cells.slice(cursorColumn));
      if (!isWrapped && i < rows.length - 1) this.endRow(false);
    });
    this.#y = Math.max(y, this.#top);
    this.#x = Math.min(x, columns);
    this.#edit();
  }

  endRow(isWrapped: boolean): void {
    this.#edit().isWrapped = isWrapped;
    this.#maxY++;
    this.#x = 0;
    this.#settle(++this.#y - reach + 1);
    this.#edit();
  }

  /** Empties the cursor's row, or its whole line if the width is unknown. Returns whether it had text. */
  eraseLine(): boolean {
    const hadText = this.#edit().cells.length > 0;
    while (this.#columns === width && this.#y > this.#top && this.rows[this.#y - 1]?.isWrapped) {
      this.rows.splice(--this.#y, 1);
    }
    this.#eraseColumns(2);
    return hadText;
  }

  /** Applies `ESC [ first ; second name`, and ignores an unknown name. */
  command(name: string, first = 0, second = 0): void {
    const y = this.#y;
    const x = Math.min(this.#x, this.#columns - 1);
    const n = Math.min(first || 1, width);
    // After much output, it is unknown which row the program's own terminal had at its top.
    const numbered = this.#top === this.#origin ? this.#top + n - 1 : y;
    const wasHome = this.#isHome && x === 0 && y === this.#top;
    this.#isHome = name === "H";
    this.#maxY++;
    switch (name) {
      case "A":
        return this.#move(y - n, x);
      case "B":
        return this.#move(y + n, x);
      case "C":
        return this.#move(y, x + n);
      case "D":
        return this.#move(y, x - n);
      case "E":
        return this.#move(y + n, 0);
      case "F":
        return this.#move(y - n, 0);
      case "G":
        return this.#move(y, n - 1);
      case "H":
      case "f":
        return this.#move(numbered, second - 1);
      case "d":
        return this.#move(numbered, x);
      case "s":
        return void (this.#saved = [y, x]);
      case "u":
        return this.#saved && this.#move(...this.#saved);
      case "J":
        return this.#eraseRows(wasHome ? 2 : first);
      case "K":
        return this.#eraseColumns(first);
      case "L":
        return this.#spliceRows(0, n);
      case "M":
        return this.#spliceRows(n, 0);
      case "P":
        return this.#edit().splice(x, n);
      case "X":
        return this.#blank(x, n);
      case "@":
        return this.#insertColumns(n);
    }
  }

  #move(y: number, x: number): void {
    this.#y = Math.max(this.#top, Math.min(y, this.#top + reach - 1, this.#maxY));
    this.#x = Math.max(0, Math.min(x, this.#columns - 1, Math.max(reach, this.rows[this.#y]?.cells.length ?? 0)));
  }

  /** Returns the cursor's row. */
  #edit(): Row {
    const { rows } = this;
    this.firstChanged = Math.min(this.firstChanged, Math.max(0, Math.min(this.#y, rows.length) - 1));
    while (rows.length <= this.#y) rows.push(new Row());
    return rows[this.#y] as Row;
  }

  #settle(top: number): void {
    while (this.#top < top) {
      const row = this.rows[this.#top++] as Row;
      row.cells = joined(row.cells);
    }
  }

  #blank(from: number, count: number): void {
    const row = this.#edit();
    row.splice(from, count, blanks(from + count < row.cells.length ? count : 0));
  }

  #insertColumns(count: number): void {
    const row = this.#edit();
    if (row.cells.length < reach) row.splice(this.#x, 0, blanks(Math.min(count, reach)));
  }

  #eraseColumns(mode: number): void {
    const from = mode ? 0 : this.#x;
    this.#blank(from, mode === 1 ? this.#x + 1 : 2 * width);
    if (this.#columns === width) return;
    // What is written here next is a line of its own.
    const above = this.rows[this.#y - 1];
    if (above && from === 0) above.isWrapped = false;
    if (mode !== 1) this.#edit().isWrapped = false;
  }

  #eraseRows(mode: number): void {
    const { rows } = this;
    if (mode === 2) {
      this.#settle(rows.length - (rows.at(-1)?.cells.length ? 0 : 1));
      this.#move((this.#origin = this.#top), 0);
    } else if (mode === 0) {
      this.#eraseColumns(0);
      rows.length = this.#y + 1;
    }
  }

  #spliceRows(removed: number, added: number): void {
    this.#edit();
    this.rows.splice(
      this.#y,
      removed,
      ...Array.from({ length: Math.min(added, reach, this.#maxY - this.rows.length) }, () => new Row()),
    );
    this.rows.splice(this.#top + reach);
    this.#x = 0;
    this.#edit();
  }
}
