// Turns a program's output into rows of styled text, for the element and the console. Pure.

import { afterCodes, type Pen, styleOf } from "./pen.ts";
import { joined, plain, type Span } from "./row.ts";
import { Screen } from "./screen.ts";

const esc = "\u001b";
const bell = "\u0007";
const controls = "\\0-\\x08\\n-\\x1f\\x7f";
const token = new RegExp(
  [
    `([^${controls}]{1,2000})`,
    `${esc}\\[([0-?]{0,256})[ -/]{0,8}([@-~]?)`,
    `${esc}[\\]PX^_][^${esc}${bell}\\n]{0,4096}(${bell}?)`, // a title, a link or a device's data
    `${esc}[ -/]{0,8}([0-~]?)`,
    `[${controls}]`,
  ].join("|"),
  "gu",
);

/** The commands that do the same as these codes. */
const synonyms: Readonly<Record<string, string>> = {
  "\r": "G",
  "\b": "D",
  [`${esc}7`]: "s",
  [`${esc}8`]: "u",
  [`${esc}M`]: "A",
};

export const isTerminalOutput = (text: string): boolean => text.includes(esc) || /\r[^\n]/.test(text);

/** The result does not depend on how the output is divided among calls of `write`. */
export class Terminal {
  screen = new Screen();
  /** Whether there was an escape code or a rewritten line. */
  hasCodes = false;
  #unfinished = "";
  #pen: Pen = {};
  #style = plain;
  /** Text right after a carriage return replaces the whole line, so a worker need not pad it. */
  #hasReturned = false;

  write(piece: string): void {
    const output = this.#unfinished + piece;
    this.#unfinished = "";
    for (const match of output.matchAll(token)) {
      const [all, text, parameters = "", command, stringEnd, final] = match;
      this.hasCodes ||= all[0] === esc;
      if (text !== undefined) this.#print(text);
      else if ((command ?? stringEnd ?? final) === "" && match.index + all.length === output.length) {
        this.#unfinished = all;
      } else if (command === "m") this.#style = styleOf((this.#pen = afterCodes(this.#pen, parameters)));
      else if (command === "y" && /^\?\d+$/.test(parameters)) {
        this.screen.resize(+parameters.slice(1));
      } // from exec
      else this.#control(all, command ?? synonyms[all], parameters);
    }
  }

  #print(text: string): void {
    if (this.#hasReturned && this.screen.eraseLine()) this.hasCodes = true;
    this.#hasReturned = false;
    this.screen.print(text, this.#style);
  }

  #control(code: string, command: string | undefined, parameters: string): void {
    if (code === "\n") this.screen.endRow(false);
    else if (command && /^[\d;]*$/.test(parameters)) this.screen.command(command, ...parameters.split(";").map(Number));
    else return;
    this.#hasReturned = code === "\r" || (this.#hasReturned && command === "K");
  }
}

/** How far before the shown text a colour may have been set. */
const lookBack = 16_000;

/** Reads the output from an offset, in the colour that was set shortly before. The cut splits no code or character. */
export function terminalAt(output: string, from: number): Terminal {
  const start = from > 0 && (output.codePointAt(from - 1) ?? 0) > 0xffff ? from - 1 : from;
  const terminal = new Terminal();
  terminal.write(output.slice(Math.max(0, start - lookBack), start));
  terminal.screen = new Screen();
  terminal.write(output.slice(start));
  return terminal;
}

/** Returns the output from an offset, without rows. */
export function spansOf(output: string, from = 0): Span[] {
  const { screen } = terminalAt(output, from);
  return joined(screen.rows.flatMap((_, i) => screen.spansAt(i)));
}
