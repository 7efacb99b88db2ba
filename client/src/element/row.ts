// One row of a terminal, which is edited by column. Pure.

import type { Style } from "./pen.ts";

export interface Span {
  readonly text: string;
  readonly style: Style;
}

export const plain: Style = {};
const blank: Span = { text: " ", style: plain };

export const blanks = (count: number): Span[] => Array.from({ length: count }, () => blank);

/** Joins neighbours that have the same style. */
export function joined(pieces: readonly Span[]): Span[] {
  const spans: Span[] = [];
  let texts: string[] = []; // a string that grows by characters takes many times its length in memory
  pieces.forEach(({ text, style }, i) => {
    texts.push(text);
    if (pieces[i + 1]?.style === style) return;
    spans.push({ text: texts.join(""), style });
    texts = [];
  });
  return spans.slice(); // without spare capacity
}

export class Row {
  /**
   * One for each column, until the row leaves the screen.
   * The further columns of a tab or a wide character have no text.
   */
  cells: Span[] = [];
  /** Whether its line continues in the next row. */
  isWrapped = false;

  /** Replaces so many columns. */
  splice(column: number, count: number, added: readonly Span[] = []): void {
    const { cells } = this;
    this.#split(column);
    this.#split(column + count);
    if (added.length > 0) while (cells.length < column) cells.push(blank);
    cells.splice(column, count, ...added);
  }

  /** Blanks a character that lies on both sides of a column's start. */
  #split(column: number): void {
    const { cells } = this;
    if (cells[column]?.text !== "") return;
    let at = column;
    while (cells[at]?.text === "") at--;
    do cells[at++] = blank;
    while (cells[at]?.text === "");
  }
}
