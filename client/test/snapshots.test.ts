// What a back end writes for a message stream, read at any moments, gives the same message.

import assert from "node:assert/strict";
import { test } from "node:test";
import { readUIMessageStream, type UIMessageChunk } from "ai";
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

/** A writer, and the parts that it has written. */
function newWriter() {
  const parts: Record<string, string> = {};
  const run = {
    part: (name: string) => ({ write: (text: string) => (parts[name] = (parts[name] ?? "") + text) }),
    replace: (name: string, text: string) => (parts[name] = text),
  };
  const writer = new ChunkWriter(run as unknown as WorkerRun, undefined);
  return { parts, writer };
}

test("a reader has the latest versions whenever it reads, and they take bounded space", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const step = fc.record({
    subject: fc.integer({ min: 0, max: 4 }),
    isLast: fc.integer({ min: 0, max: 15 }).map((n) => n === 0),
    reads: fc.boolean(),
  });
  const property = fc.property(fc.array(step, { maxLength: 80, size: "max" }), (steps) => {
    const { parts, writer } = newWriter();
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

async function metadataOf(chunks: readonly Chunk[]): Promise<unknown> {
  const stream = new ReadableStream<UIMessageChunk>({
    start: (queue) => (chunks.forEach((chunk) => queue.enqueue(chunk as UIMessageChunk)), queue.close()),
  });
  let metadata: unknown;
  for await (const message of readUIMessageStream({ stream })) metadata = message.metadata;
  return metadata;
}

test("the SDK merges what a reader gets into the same metadata, and a draft in it takes little space", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const key = fc.constantFrom("a", "b", "c");
  const leaf = fc.constantFrom<unknown>(null, 1, "x", [1], [2], {});
  const inner = fc.dictionary(key, fc.oneof(leaf, fc.dictionary(key, leaf)), { noNullPrototype: true });
  const step = fc.record({
    type: fc.constantFrom("start", ...Array.from({ length: 9 }, () => "message-metadata")),
    messageMetadata: fc.dictionary(key, fc.oneof(leaf, inner), { noNullPrototype: true }),
  });
  const drafts = Array.from({ length: 40 }, (_, index) => ({
    type: "message-metadata",
    messageMetadata: { draft: `${index}`.padEnd(10_000, "x") },
  }));
  const property = fc.asyncProperty(fc.array(step, { maxLength: 12, size: "max" }), async (steps) => {
    const { parts, writer } = newWriter();
    const reader = new ChunkReader();
    const written = [...steps.slice(0, 2), ...drafts, ...steps.slice(2)];
    const read = written.flatMap((chunk, index) => {
      writer.write(chunk);
      if (index % 2 === 0) t.mock.timers.tick(100);
      return reader.read(runOf(parts));
    });
    t.mock.timers.tick(100);
    const expected = await metadataOf(written);
    assert.deepEqual(await metadataOf([...read, ...reader.read(runOf(parts))]), expected);
    writer.flush();
    assert.deepEqual(await metadataOf(new ChunkReader().read(runOf(parts))), expected);
    assert.ok(Object.values(parts).join("").length < 100_000);
  });
  await fc.assert(property, { seed: 1, numRuns: 60 });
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
