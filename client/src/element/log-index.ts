// A log as plain text, and where its rows, lines and matches are in that. Pure.

import type { Style } from "./pen.ts";
import type { Span } from "./row.ts";
import type { Screen } from "./screen.ts";

/** How common compilers, test runners and loggers begin to report a failure. It matches once in a line. */
export const errorPattern = new RegExp(
  `(?:${[
    /--- FAIL|\b(?:FAIL|FAILED|FAILURE|ERROR|FATAL)\b|\bERR!|[✖✗✘✕]/,
    /^(?:panic:|fatal:|not ok |Traceback |npm error )|^\S+\.go:\d+:\d+: |: \*\*\* /,
    /\berror(?::|\[| [A-Z]+\d)|\b\w{0,40}(?:Error|Exception):/,
  ]
    .map(({ source }) => source)
    .join("|")}).*`,
  "gm",
);

/** Matches a text as it is, in any letter case. */
export const literalPattern = (text: string): RegExp => new RegExp(text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"), "giu");

/** How many of the sorted offsets are at or before this one. */
export function countUpTo(offsets: readonly number[], offset: number): number {
  let low = 0;
  let high = offsets.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((offsets[middle] as number) <= offset) low = middle + 1;
    else high = middle;
  }
  return low;
}

export class LogIndex {
  readonly text: string;
  readonly rowStarts: number[] = [];
  readonly lineStarts: number[] = [];

  constructor({ rows }: Screen) {
    let offset = 0;
    this.text = rows
      .map(({ cells, isWrapped }, i) => {
        const ending = isWrapped || i === rows.length - 1 ? "" : "\n";
        const text = cells.map((cell) => cell.text).join("") + ending;
        this.rowStarts.push(offset);
        if (text !== "" && !rows[i - 1]?.isWrapped) this.lineStarts.push(offset);
        offset += text.length;
        return text;
      })
      .join("");
  }

  /** Returns the start and the end of each match, in one list. */
  find(pattern: RegExp): number[] {
    const bounds: number[] = [];
    for (const match of this.text.matchAll(pattern)) bounds.push(match.index, match.index + match[0].length);
    return bounds;
  }
}

/** Adds a style to the matches in a row that begins at `offset`. `styleOf` gets a match's index. */
export function marked(spans: Span[], offset: number, bounds: number[], styleOf: (match: number) => Style): Span[] {
  const pieces: Span[] = [];
  let at = offset;
  for (const { text, style } of spans) {
    for (let rest = text; rest !== "";) {
      const passed = countUpTo(bounds, at);
      const piece = rest.slice(0, (bounds[passed] ?? Infinity) - at);
      pieces.push({ text: piece, style: passed % 2 ? { ...style, ...styleOf(passed >> 1) } : style });
      rest = rest.slice(piece.length);
      at += piece.length;
    }
  }
  return pieces;
}
