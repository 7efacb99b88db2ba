// Turns a program's output into styled pieces of text, for a dark background.

import Anser from "anser";

export interface Span {
  readonly text: string;
  readonly style: Readonly<Record<string, string>>;
}

const [esc, bell] = ["\u001b", "\u0007"];
const styleCode = new RegExp(`${esc}\\[[\\d;]*m`, "g");
/** Titles, links, cursor movements and character sets, also if their end has not arrived yet. */
const otherCode = new RegExp(`${esc}(?!\\[[\\d;]*m)(?:\\][^${esc}${bell}\\n]*${bell}?|\\[[0-?]*[ -/]*[@-~]?|[ -/]*[0-~]?)|${bell}`, "g");
const toLineStart = new RegExp(`${esc}\\[[01]?G`, "g");
/** How far before the shown text a colour may have been set. */
const lookBack = 16_000;

export const isTerminalOutput = (text: string): boolean => text.includes(esc) || /\r[^\n]/.test(text);

/** Keeps the last version of a line that a progress bar has rewritten, and all its style codes. */
function lastVersion(line: string): string {
  const versions = line.split("\r");
  const last = versions.findLastIndex((version) => version.replace(styleCode, "") !== "");
  return versions.map((version, i) => (i === last ? version : (version.match(styleCode) ?? []).join(""))).join("");
}

/** Text is lightened and backgrounds are darkened, so that every combination can be read. */
function styleOf({ fg, bg, decorations }: Anser.AnserJsonEntry): Span["style"] {
  const scaled = (rgb: string, from: number, to: number): string => `rgb(${rgb.split(",").map((value) => Math.round(from + ((to - from) * Number(value)) / 255)).join()})`;
  return {
    ...(fg && { color: scaled(fg, bg ? 215 : 128, 255) }),
    ...(bg && { backgroundColor: scaled(bg, 0, 90) }),
    ...(decorations.includes("bold") && { fontWeight: "700" }),
    ...(decorations.includes("italic") && { fontStyle: "italic" }),
    ...(decorations.includes("underline") && { textDecoration: "underline" }),
  };
}

/** Returns the output from about the given offset. The cut never splits a code. */
export function spansOf(output: string, from = 0): Span[] {
  const clean = (text: string): string => text.replace(toLineStart, "\r").replace(otherCode, "");
  const code = output.lastIndexOf(esc, from);
  const start = code >= 0 && from - code < 200 && !output.slice(code, from).includes("\n") ? code : from;
  const inherited = (output.slice(Math.max(0, start - lookBack), start).match(styleCode) ?? []).join("");
  const lines = clean(output.slice(start)).split("\n").map(lastVersion);
  return Anser.ansiToJson(inherited + lines.join("\n"), { remove_empty: true }).map((entry) => ({ text: entry.content, style: styleOf(entry) }));
}
