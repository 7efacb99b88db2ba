// The element's terminal shows the same lines as xterm.js.

import assert from "node:assert/strict";
import { test } from "node:test";
import xterm from "@xterm/headless";
import * as fc from "fast-check";
import { Terminal } from "../src/element/terminal.ts";

const e = "\u001b";
const trimmed = (lines: readonly string[]): string[] =>
  lines
    .map((line) => line.trimEnd())
    .join("\n")
    .trimEnd()
    .split("\n");

async function xtermLines(output: string, cols = 250): Promise<string[]> {
  const terminal = new xterm.Terminal({ cols, rows: 250, scrollback: 1_000, convertEol: true, allowProposedApi: true });
  await new Promise<void>((resolve) => terminal.write(output, resolve));
  const { active } = terminal.buffer;
  const lines = Array.from({ length: active.length }, (_, i) => active.getLine(i)?.translateToString(true) ?? "");
  terminal.dispose();
  return trimmed(lines);
}

/** Writes pieces of this size, and reads only the rows that are reported as changed, as a view does. */
function ownLines(output: string, size: number): string[] {
  const terminal = new Terminal();
  const { screen } = terminal;
  const drawn: string[] = [];
  for (let at = 0; at < output.length; at += size) {
    terminal.write(output.slice(at, at + size));
    drawn.length = screen.rows.length;
    for (let i = screen.firstChanged; i < drawn.length; i++) {
      drawn[i] = screen
        .spansAt(i)
        .map(({ text }) => text)
        .join("");
    }
    screen.firstChanged = Infinity;
  }
  return trimmed(drawn.join("").split("\n"));
}

function composeFrame(frame: number): string {
  const layers = Array.from({ length: 56 }, (_, n) =>
    (frame > n + 20 ? ` ${e}[32m✔${e}[0m layer-${n} Pulled` : ` ⠿ layer-${n} Downloading ${frame} MB`).padEnd(60),
  );
  return `${e}[1A`.repeat(frame && 57) + `${e}[0G${e}[?25l[+] Pulling ${frame}/80\n${layers.join("\n")}\n${e}[?25h`;
}
const compose = Array.from({ length: 81 }, (_, frame) => composeFrame(frame)).join("");

for (const [name, output, count, last] of [
  [
    "docker push",
    `a: Waiting\nb: Waiting\n${e}[2A${e}[2K\ra: Pushed\r${e}[2B${e}[1A${e}[2K\rb: Pushed\r${e}[1B`,
    2,
    "b: Pushed",
  ],
  ["Docker Compose", compose, 57, " ✔ layer-55 Pulled"],
  ["Docker Compose after a long log", "line\n".repeat(600) + compose, 657, " ✔ layer-55 Pulled"],
  ["wide and combined characters", `日本語 e\u0301 wait${e}[10Gdone${e}[2Gx`, 1, " x本語 e\u0301 done"],
  ["a tab that is overwritten", `a\tb${e}[4Gc\td`, 1, "a  c    d"],
] as const) {
  test(name, async () => {
    const want = await xtermLines(output);
    assert.deepEqual([want.length, want.at(-1)], [count, last]);
    for (const size of [997, Infinity]) assert.deepEqual(ownLines(output, size), want);
  });
}

// terminal.test.ts has the intended differences: text right after a carriage return, and a cleared screen.
test("random output, divided anywhere", async () => {
  const count = fc.constantFrom("", "0", "1", "2", "3", "5");
  const atom = fc.oneof(
    fc.constantFrom("a", "bc", "defgh", " ", "\n", "ij\r\n"),
    fc.tuple(count, fc.constantFrom(..."@ABCDEFGLMPXd")).map(([n, name]) => `${e}[${n}${name}`),
    fc.tuple(count, count).map(([row, column]) => `${e}[${row};${column}Hk`),
    fc.constantFrom(
      "\b",
      `\r${e}[K`,
      `\r${e}[C`,
      ...["[K", "[1K", "[2K", "[J", "[s", "[u", "7", "8", "[31m", "[m", "[?25l", "]0;title\u0007"].map(
        (code) => e + code,
      ),
    ),
  );
  await fc.assert(
    fc.property(
      fc.array(atom, { maxLength: 45, size: "max" }),
      fc.integer({ min: 1, max: 12 }),
      async (atoms, size) => {
        const output = `${e}7${atoms.join("")}`;
        assert.deepEqual(ownLines(output, size), await xtermLines(output));
      },
    ),
    { seed: 1, numRuns: 500 },
  );
});

test("a spinner that wraps erases only itself, wherever the width arrives", () => {
  const width = `${e}[?80y`;
  const frames = ["0".repeat(100), "日".repeat(41), `a${"𠮷".repeat(40)}`, "x".repeat(160), `a\t${"b".repeat(73)}`];
  for (const frame of frames) {
    const erase = `${width}${e}[1G${e}[0K${e}[1A${e}[0K`;
    const warnings = Array.from({ length: 300 }, (_, n) => `warning ${n} ${"w".repeat(n)}.`);
    const output = warnings.map((warning) => `${warning}\n${frame}${erase}`).join("");
    assert.deepEqual(ownLines(`${output}done\nnext`, Infinity), [...warnings, "done", "next"]);
  }
});

test("random output in a narrow terminal has the same rows", async () => {
  const codes = ["A", "2A", "B", "G", "4G", "2C", "99C", "D", "F", "K", "2K", "J"].map((code) => `${e}[${code}`);
  const plain = fc.array(fc.constantFrom("a", "bcd", "efghijklm", "\n"));
  const mixed = fc.array(fc.constantFrom("n", "opq", "rstuvwxyz", "\n", ...codes), { maxLength: 30, size: "max" });
  await fc.assert(
    fc.property(plain, mixed, async (before, after) => {
      const output = `${before.join("")}${e}[?8y${after.join("")}`;
      const terminal = new Terminal();
      terminal.write(output);
      const rows = terminal.screen.rows.map(({ cells }) => cells.map(({ text }) => text).join(""));
      assert.deepEqual(trimmed(rows), await xtermLines(output, 8));
    }),
    { seed: 1, numRuns: 500 },
  );
});
