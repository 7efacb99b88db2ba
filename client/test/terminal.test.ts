import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { Span } from "../src/element/row.ts";
import { spansOf, Terminal } from "../src/element/terminal.ts";

const e = "\u001b";
const textOf = (spans: readonly Span[]): string => spans.map(({ text }) => text).join("");

for (const [name, output, want] of [
  ["a progress bar keeps its last version", "a\n 10%\r 50%\r100%\nb", "a\n100%\nb"],
  ["CRLF ends a line", "a\r\nb\r\r\n", "a\nb\n"],
  ["a bar stays until its next version arrives", "10%\r", "10%"],
  ["an erased line is empty", `10%\r${e}[K\nwait${e}[2K${e}[1Gdone`, "\ndone"],
  ["erasing after the cursor keeps the line", `match${e}[K here`, "match here"],
  ["a backspace moves back by a column", "a|\b/\b😀\b\b!!", "a!!"],
  ["text after a carriage return replaces a longer line", `downloading\r${e}[32mdone`, "done"],
  ["clearing the screen keeps its lines", `a${e}[2J${e}[3J${e}[Hb\n${e}[H${e}[Jc${e}[9Ad`, "a\nb\ncd"],
  ["scrolling keeps all lines", `a\n${e}[5S${e}[5Tb`, "a\nb"],
  ["a row's number is ignored after much output", `${"a\n".repeat(300)}${e}[H${e}[Jb`, `${"a\n".repeat(300)}b`],
  [
    "titles, links and character sets are hidden",
    `${e}]0;title\u0007${e}]8;;https://example.com${e}\\link${e}]8;;${e}\\${e}(B.`,
    "link.",
  ],
  ["a title without an end hides only its line", `${e}]0;title\nnext`, "\nnext"],
  ["moving up rewrites a line", `a\nb\n${e}[2A${e}[?25lc`, "c\nb\n"],
  ["a code that has not ended is held back", `a${e}[3`, "a"],
  ["other control characters are dropped, and tabs stay", "a\u0000\u0007\tb", "a\tb"],
  ["a long line is rewritten whole", `${"x".repeat(9_000)}\ry`, "y"],
] as const) {
  test(name, () => assert.equal(textOf(spansOf(output)), want));
}

for (const [codes, want] of [
  ["1;31", { color: "rgb(221,128,128)", fontWeight: "700" }],
  ["1;3;4;22", { fontStyle: "italic", textDecoration: "underline" }],
  ["92", { color: "rgb(170,255,170)" }],
  ["30;47", { color: "rgb(215,215,215)", backgroundColor: "rgb(66,66,66)" }],
  ["31;7", { backgroundColor: "rgb(66,0,0)" }],
  ["38;5;196", { color: "rgb(255,128,128)" }],
  ["48;5;255", { backgroundColor: "rgb(84,84,84)" }],
  ["38;2;0;0;255;1", { color: "rgb(128,128,255)", fontWeight: "700" }],
  ["38:2::0:255:0", { color: "rgb(128,255,128)" }],
  ["38:2:0:255:0", { color: "rgb(128,255,128)" }],
  ["4:3;58;5;1", { textDecoration: "underline" }],
  ["38;5;999", {}],
  ["31;41;39;49", {}],
  ["31;", {}],
  [">4;1", {}],
] as const) {
  test(`the style of ${codes}`, () => assert.deepEqual(spansOf(`${e}[${codes}mx`), [{ text: "x", style: want }]));
}

test("the end of an output has the colour that was set before it, wherever it is cut", () => {
  const output = `${e}[32mone\ntwo${e}[1mthree`;
  for (let from = output.indexOf("two") + 3; from <= output.indexOf("three"); from++) {
    assert.deepEqual(spansOf(output, from), [
      { text: "three", style: { color: "rgb(128,221,128)", fontWeight: "700" } },
    ]);
  }
});

test("huge parameters add at most a short row for each code", () => {
  for (const name of "@ABCDEFGHJKLMPSTXdf") {
    for (const between of ["", "\n", `${e}[2J`, `${e}[G`]) {
      const terminal = new Terminal();
      terminal.write(`${e}[${"9".repeat(100)};999999999${name}x${between}`.repeat(300));
      const { rows } = terminal.screen;
      assert.ok(
        rows.length <= 900 && rows.every(({ cells }) => textOf(cells).length <= 600),
        name + JSON.stringify(between),
      );
    }
  }
});

test("any output gives the same result in any pieces, and shows no control character", async () => {
  const atom = fc.oneof(
    fc.constantFrom(
      e,
      `${e}[`,
      `${e}]`,
      `${e}[31m`,
      `${e}[K`,
      ..."m@ABCDGHJKLMPXsu\t",
      "0",
      "2",
      "38",
      "5",
      ";",
      ":",
      " ",
      "\\",
      "\r",
      "\n",
      "\b",
      "\u0007",
      "😀",
      "x".repeat(1_500),
    ),
    fc.string({ unit: "binary", maxLength: 3 }),
  );
  const flat = ({ screen }: Terminal): string[] =>
    screen.rows
      .flatMap((_, i) => screen.spansAt(i))
      .flatMap(({ text, style }) => Array.from(text, (character) => character + Object.values(style).join()));
  await fc.assert(
    fc.property(fc.array(atom, { maxLength: 40, size: "max" }), fc.nat(6), (atoms, step) => {
      const [whole, divided] = [new Terminal(), new Terminal()];
      whole.write(atoms.join(""));
      for (const piece of atoms.flatMap((one) =>
        one.length > 100 ? one : (one.match(new RegExp(`.{1,${step + 1}}`, "gsu")) ?? []),
      )) {
        divided.write(piece);
      }
      assert.deepEqual(flat(divided), flat(whole));
      assert.ok(
        ![...textOf(spansOf(atoms.join("")))].some((character) => character < " " && !"\n\t".includes(character)),
      );
    }),
    { seed: 1, numRuns: 500 },
  );
});
