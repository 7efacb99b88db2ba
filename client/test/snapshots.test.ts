// What a back end writes for a message stream, read at any moments, gives the same message.

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { type Chunk, subjectOf } from "../src/ai/format.ts";
import { ChunkReader } from "../src/ai/reader.ts";
import { sentMessageOf } from "../src/ai/replay.ts";
import type { Run } from "../src/runs/run.ts";
import { ChunkWriter } from "../src/server/chunks.ts";
import type { WorkerRun } from "../src/server/run.ts";

const runOf = (parts: Record<string, string>): Run =>
  ({ parts: { ...parts }, attempt: 1, state: "running" }) as unknown as Run;

/** Each subject's last version at the position of its first, and all other chunks. */
const messageOf = (chunks: readonly Chunk[]): Chunk[] => [
  ...new Map(chunks.map((chunk, index) => [subjectOf(chunk) ?? index, chunk])).values(),
];

test("a reader has the latest versions whenever it reads, and they take bounded space", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const step = fc.record({
    subject: fc.integer({ min: 0, max: 4 }),
    isLast: fc.integer({ min: 0, max: 15 }).map((n) => n === 0),
    reads: fc.boolean(),
  });
  const property = fc.property(fc.array(step, { maxLength: 80, size: "max" }), (steps) => {
    const parts: Record<string, string> = {};
    const run = {
      part: (name: string) => ({ write: (text: string) => (parts[name] = (parts[name] ?? "") + text) }),
      replace: (name: string, text: string) => (parts[name] = text),
    };
    const writer = new ChunkWriter(run as unknown as WorkerRun, undefined);
    const reader = new ChunkReader();
    const [written, read, calls]: [Chunk[], Chunk[], number[]] = [[], [], [0, 0]];
    const compare = (): void => {
      read.push(...reader.read(runOf(parts)));
      assert.deepEqual(messageOf(read), messageOf(written));
      assert.deepEqual(messageOf(new ChunkReader().read(runOf(parts))), messageOf(written));
    };
    for (const [index, { subject, isLast, reads }] of steps.entries()) {
      const value = `${index}`.padEnd(10_000, "x");
      const call = calls[subject];
      const chunk =
        call === undefined
          ? { type: "data-plan", id: `${subject}`, data: value }
          : { type: "tool-output-available", toolCallId: `${subject} ${call}`, output: value, preliminary: !isLast };
      if (call !== undefined && isLast) calls[subject] = call + 1;
      written.push(chunk);
      writer.write(chunk);
      if (!reads) continue;
      t.mock.timers.tick(100);
      compare();
    }
    writer.flush();
    compare();
    assert.ok(Object.values(parts).join("").length < 70_000 + 2 * 10_200 * messageOf(written).length);
  });
  await fc.assert(property, { seed: 1, numRuns: 40 });
});

test("a reader gets every transient chunk in its place, and they take bounded space", async () => {
  const step = fc.record({
    type: fc.constantFrom("data-a", "data-b", "text-delta"),
    change: fc.constantFrom("grow", "wrap", "piece", "large"),
    text: fc.string({ unit: "binary" }),
  });
  const property = fc.property(fc.array(step, { maxLength: 100, size: "max" }), (steps) => {
    const parts: Record<string, string> = {};
    const run = {
      part: (name: string) => ({
        write: (text: string) => (parts[name] = (parts[name] ?? "") + text),
        flush: async () => {},
      }),
      replace: (name: string, text: string) => (parts[name] = text),
    };
    const writer = new ChunkWriter(run as unknown as WorkerRun, undefined);
    const reader = new ChunkReader();
    const [written, read]: [Chunk[], Chunk[]] = [[], []];
    let draft = "";
    for (const [index, { type, change, text }] of steps.entries()) {
      draft += text;
      const data = { grow: draft, wrap: { draft }, piece: text, large: `${index % 10}`.repeat(200_000) }[change];
      // With U+001E, a delta is one record, and so one chunk for the reader.
      const chunk = type === "text-delta" ? { type, id: "0", delta: `\u001e${text}` } : { type, data, transient: true };
      written.push(chunk);
      writer.write(chunk);
      if (index % 4 === 0) read.push(...reader.read(runOf(parts)));
    }
    assert.deepEqual([...read, ...reader.read(runOf(parts))], written);
    assert.ok(Object.values(parts).join("").length < 2_200_000);
  });
  await fc.assert(property, { seed: 1, numRuns: 15 });
});

test("any input or snapshot is read without an exception", async () => {
  const message = fc.record({
    id: fc.jsonValue(),
    role: fc.constantFrom("user", "assistant", "system"),
    parts: fc.jsonValue(),
  });
  const record = fc
    .record({ type: fc.oneof(fc.string(), fc.jsonValue()), messages: fc.oneof(fc.array(message), fc.jsonValue()) })
    .map((value) => `\u001e${JSON.stringify(value)}\n`);
  const property = fc.property(fc.oneof(record, fc.string()), (text) => {
    const run = runOf({ input: text, "snapshot-0": text });
    assert.deepEqual(new ChunkReader().read(run), []);
    assert.notEqual(sentMessageOf(run)?.role, "system");
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
});
