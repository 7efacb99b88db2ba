import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { RunElement } from "../src/element.ts";
import { makeReporter, type RunEventDetails } from "../src/element/events.ts";
import { defaultLabels, fill } from "../src/element/labels.ts";
import { attributeNames } from "../src/element/settings.ts";
import { durationOf } from "../src/element/times.ts";
import { shownStateOf } from "../src/element/words.ts";
import { readSummary, type RunSummary } from "../src/runs/run.ts";

const run = (id: string, state: string, more: object = {}): RunSummary => readSummary({ id, state, rev: 1, ...more });

test("a server without a DOM can import the element", () => assert.ok(RunElement.observedAttributes.includes("run")));

test("the state that is shown", () => {
  for (const [state, more, want] of [
    ["running", { queued: true }, "queued"],
    ["waiting", { queued: true }, "waiting"],
    ["running", { queued: true, children: { running: 1, waiting: 1 } }, "running"],
    ["running", { queued: true, children: { waiting: 1 } }, "waiting"],
    ["running", { queued: true, children: { completed: 2 } }, "queued"],
    ["running", { cancel_requested: true }, "cancelling"],
    ["completed", { cancel_requested: true }, "completed"],
    ["timed_out", { cancel_requested: true }, "timedOut"],
  ] as const) {
    assert.equal(shownStateOf(run("r", state, more)), want, JSON.stringify([state, more]));
  }
});

test("a duration has its two largest units", () => {
  assert.deepEqual(
    [-5, 0.9, 59.9, 60, 200, 3_605, 90_061].map((seconds) => durationOf(seconds * 1_000, "en")),
    ["<1s", "<1s", "59s", "1m", "3m 20s", "1h", "1d 1h"],
  );
});

test("a user's text is not a pattern", () =>
  assert.equal(
    fill("{user}: {answer} {constructor}", { user: "{answer}$&", answer: 1 }),
    "{answer}$&: 1 {constructor}",
  ));

test("a list reports each end once, and none of an older run", () => {
  const ends: string[] = [];
  const report = makeReporter(
    (type, detail) =>
      type !== "statuswire-end" || ends.push(`${(detail as RunEventDetails["statuswire-end"]).run.id}`) > 0,
    true,
  );
  report([run("b", "running"), run("a", "completed")]);
  report([run("c", "completed"), run("b", "failed"), run("a", "completed"), run("older", "completed")]);
  report([run("c", "completed"), run("b", "failed", { attempt: 2 })]);
  assert.deepEqual(ends, ["c", "b", "b"]);
});

test("the reference lists every attribute, label and CSS variable", async () => {
  const read = (path: string): Promise<string> => readFile(new URL(`../../${path}`, import.meta.url), "utf8");
  const [page, styles] = await Promise.all([read("../docs/reference/element.md"), read("src/element/styles.ts")]);
  const names = [...attributeNames, ...(styles.match(/--statuswire-[a-z-]+/g) ?? [])].map((name) => `\`${name}\``);
  const labels = Object.entries(defaultLabels).map(([name, text]) => `"${name}": "${text}"`);
  assert.deepEqual(
    [...names, ...labels].filter((text) => !page.includes(text)),
    [],
  );
});
