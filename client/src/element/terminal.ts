// Turns a program's output into rows of styled text, for the element and the console. Pure.
// Cursor movements between lines are ignored, so no finished line is ever hidden.

import { afterCodes, type Pen, type Style, styleOf } from "./pen.ts";

export interface Span {
  readonly text: string;
  readonly style: Style;
}

const [esc, bell] = ["\u001b", "\u0007"];
const controls = "\\0-\\x08\\n-\\x1f\\x7f";
/** A longer line continues in another row, so that a view can show its end alone. */
const rowCharacters = 2_000;
const token = new RegExp([
  `([^${controls}]{1,${rowCharacters}})`,
  `${esc}\\[([0-?]{0,256})[ -/]{0,8}([@-~]?)`,
  `${esc}[\\]PX^_][^${esc}${bell}\\n]{0,4096}(${bell}?)`, // a title, a link or a device's data
  `${esc}[ -/]{0,8}([0-~]?)`,
  `[${controls}]`,
].join("|"), "gu");

export const isTerminalOutput = (text: string): boolean => text.includes(esc) || /\r[^\n]/.test(text);

/** The result does not depend on how the output is divided among calls of `write`. */
export class Terminal {
  /** A row that ends a line ends with a line feed. */
  readonly rows: Span[][] = [[]];
  /** The first row of the last line. The rows before it no longer change. */
  settled = 0;
  /** Whether there was an escape code or a rewritten line. */
  hasCodes = false;
  #unfinished = "";
  #pen: Pen = {};
  #style = styleOf({});
  #isAtLineStart = false; // after a carriage return
  #rowLength = 0;

  write(piece: string): void {
    const output = this.#unfinished + piece;
    this.#unfinished = "";
    for (const match of output.matchAll(token)) {
      const [all, text, parameters = "", command, stringEnd, final] = match;
      this.hasCodes ||= all[0] === esc;
      if (text !== undefined) this.#print(text);
      else if (all === "\n") this.#endLine();
      else if (all === "\r") this.#isAtLineStart = true;
      else if (all === "\b") this.#eraseCharacter();
      else if ((command ?? stringEnd ?? final) === "" && match.index + all.length === output.length) this.#unfinished = all;
      else if (command === "m") this.#style = styleOf((this.#pen = afterCodes(this.#pen, parameters)));
      else if (command === "G" && Number(parameters) <= 1) this.#isAtLineStart = true;
      else if (command === "K" && (this.#isAtLineStart || parameters === "2")) this.#eraseLine();
    }
  }

  #print(text: string): void {
    if (this.#isAtLineStart) this.#eraseLine();
    if (this.#rowLength >= rowCharacters) this.#addRow();
    this.#append(text);
  }

  #append(text: string): void {
    const row = this.rows.at(-1) as Span[];
    const last = row.at(-1);
    if (last?.style === this.#style) row[row.length - 1] = { text: last.text + text, style: last.style };
    else row.push({ text, style: this.#style });
    this.#rowLength += text.length;
  }

  #addRow(): void {
    this.rows.push([]);
    this.#rowLength = 0;
  }

  #endLine(): void {
    this.#append("\n");
    this.#isAtLineStart = false;
    this.settled = this.rows.length;
    this.#addRow();
  }

  #eraseLine(): void {
    this.hasCodes ||= this.#rowLength > 0;
    this.#isAtLineStart = false;
    this.rows.length = this.settled;
    this.#addRow();
  }

  #eraseCharacter(): void {
    if (this.#isAtLineStart) return;
    if (this.rows.at(-1)?.length === 0 && this.rows.length - 1 > this.settled) this.rows.pop();
    const row = this.rows.at(-1) as Span[];
    const last = row.pop();
    const text = last?.text.slice(0, (last.text.codePointAt(last.text.length - 2) ?? 0) > 0xffff ? -2 : -1);
    if (last && text) row.push({ text, style: last.style });
    this.#rowLength = Math.max(0, this.#rowLength - 1);
  }
}

/** How far before the shown text a colour may have been set. */
const lookBack = 16_000;

/** Reads the output from an offset, in the colour that was set shortly before. The cut splits no code or character. */
export function terminalAt(output: string, from: number): Terminal {
  const start = from > 0 && (output.codePointAt(from - 1) ?? 0) > 0xffff ? from - 1 : from;
  const terminal = new Terminal();
  terminal.write(output.slice(Math.max(0, start - lookBack), start));
  terminal.rows.splice(0, Infinity, []);
  terminal.settled = 0;
  terminal.write(output.slice(start));
  return terminal;
}

/** Returns the output from an offset, without rows. */
export function spansOf(output: string, from = 0): Span[] {
  const spans: Span[] = [];
  for (const { text, style } of terminalAt(output, from).rows.flat()) {
    const last = spans.at(-1);
    if (last?.style === style) spans[spans.length - 1] = { text: last.text + text, style };
    else spans.push({ text, style });
  }
  return spans;
}
