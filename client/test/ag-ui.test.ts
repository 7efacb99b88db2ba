import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { EventFilter } from "../src/ag-ui/filter.ts";
import type { AgentEvent } from "../src/ag-ui/format.ts";
import { EventReader } from "../src/ag-ui/reader.ts";
import { sourceOf } from "../src/ag-ui/sources.ts";
import { EventWriter } from "../src/ag-ui/writer.ts";
import { readRun, type Run } from "../src/runs/run.ts";

const runOf = (parts: Record<string, string>): Run => readRun({ id: "r", state: "running", rev: 1, parts });

async function eventsOf(pieces: readonly Uint8Array[]): Promise<unknown[]> {
  const body = new ReadableStream<Uint8Array>({
    start: (queue) => (pieces.forEach((piece) => queue.enqueue(piece)), queue.close()),
  });
  const events: unknown[] = [];
  const source = sourceOf(
    new Response(body, { headers: { "Content-Type": "text/event-stream" } }),
    new AbortController().signal,
  );
  for await (const event of source as AsyncIterable<unknown>) events.push(event);
  return events;
}

/** A writer, and the parts that it has written. */
function newWriter() {
  const parts: Record<string, string> = {};
  const writer = new EventWriter(
    {
      part: (name) => ({ write: (text) => void (parts[name] = (parts[name] ?? "") + text), flush: async () => {} }),
      replace: (name, text) => void (parts[name] = text),
    },
    undefined,
  );
  return { parts, writer };
}

test("server-sent events are read wherever they are cut", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.string({ unit: fc.constantFrom("a", "é", "😀", "\n", "\r", "\u2028", ":", " ") })),
      fc.constantFrom("\n", "\r\n"),
      fc.nat(),
      async (texts, end, cut) => {
        const events = texts.map((delta) => ({ type: "TEXT_MESSAGE_CHUNK", delta }));
        const frames = events.map((event) =>
          JSON.stringify(event, null, 1)
            .split("\n")
            .map((line) => `data: ${line}`)
            .join(end),
        );
        const bytes = new TextEncoder().encode([": comment", "data: [DONE]", ...frames].join(end + end));
        assert.deepEqual(await eventsOf([bytes.slice(0, cut % bytes.length), bytes.slice(cut % bytes.length)]), events);
      },
    ),
  );
});

test("any bytes in a response give objects", async () => {
  const piece = fc.oneof(
    fc.uint8Array(),
    fc.constantFrom("data:", "\n", "\r", "{}", "null").map((text) => new TextEncoder().encode(text)),
  );
  await fc.assert(
    fc.property(fc.array(piece), async (pieces) =>
      assert.ok((await eventsOf(pieces)).every((event) => typeof event === "object" && event !== null)),
    ),
  );
});

test("a prompt or a raw event is removed at any depth", async () => {
  const hidden = fc.constantFrom<unknown>(
    { role: "system", content: "SECRET" },
    { role: "developer", content: [{ text: "SECRET" }] },
    { rawEvent: "SECRET" },
  );
  const { nested } = fc.letrec((tie) => ({
    nested: fc.oneof(
      hidden,
      fc.jsonValue({ maxDepth: 1 }),
      fc.array(tie("nested"), { maxLength: 3 }),
      fc.dictionary(fc.string(), tie("nested"), { maxKeys: 3 }),
    ),
  }));
  const type = fc.constantFrom(
    "CUSTOM",
    "MESSAGES_SNAPSHOT",
    "STATE_SNAPSHOT",
    "STATE_DELTA",
    "ACTIVITY_SNAPSHOT",
    "ACTIVITY_DELTA",
    "RUN_FINISHED",
  );
  await fc.assert(
    fc.property(
      type,
      fc.constantFrom("value", "messages", "snapshot", "delta", "content", "patch", "state"),
      nested,
      (name, field, value) => {
        const filter = new EventFilter();
        assert.doesNotMatch(
          JSON.stringify([filter.input({ [field]: value }), filter.event({ type: name, [field]: value })]),
          /SECRET/,
        );
      },
    ),
  );
});

test("a reader ends with the writer's text and state, however its parts lag", async () => {
  const step = fc.record({
    kind: fc.constantFrom("text", "snapshot", "patch"),
    isFlushed: fc.boolean(),
    lag: fc.nat(80),
  });
  await fc.assert(
    fc.property(fc.array(step, { size: "medium" }), (steps) => {
      const { parts, writer } = newWriter();
      const live = new EventReader(runOf({}));
      const written: AgentEvent[] = [{ type: "STATE_SNAPSHOT", snapshot: ["x".repeat(66_000)] }];
      const read: AgentEvent[] = [];
      writer.write(written[0] as AgentEvent);
      for (const [index, { kind, isFlushed, lag }] of steps.entries()) {
        const event = {
          text: { type: "TEXT_MESSAGE_CHUNK", delta: `${index} ` },
          snapshot: { type: "STATE_SNAPSHOT", snapshot: [index] },
          patch: { type: "STATE_DELTA", delta: [index] },
        }[kind];
        written.push(event);
        writer.write(event);
        if (isFlushed) writer.flush();
        read.push(...live.read(runOf({ ...parts, chat: parts.chat?.slice(0, -lag || undefined) ?? "" })));
      }
      writer.flush();
      const outcomeOf = (events: AgentEvent[]) => ({
        text: events.flatMap(({ type, delta }) => (type === "TEXT_MESSAGE_CHUNK" ? delta : [])).join(""),
        state: events
          .slice(events.findLastIndex(({ type }) => type === "STATE_SNAPSHOT"))
          .filter(({ type }) => type.startsWith("STATE_")),
      });
      assert.deepEqual(outcomeOf([...read, ...live.read(runOf(parts))]), outcomeOf(written));
      assert.deepEqual(outcomeOf(new EventReader(runOf({})).read(runOf(parts))), outcomeOf(written));
    }),
  );
});

test("drafts in custom events and patches all arrive in their places, and take little space", () => {
  const { parts, writer } = newWriter();
  const live = new EventReader(runOf({}));
  const [written, read]: [AgentEvent[], AgentEvent[]] = [[], []];
  for (let index = 0; index < 1_500; index++) {
    const value = "abc ".repeat(index);
    const patch = [{ op: "replace", path: "/draft", value }];
    for (const event of [
      { type: "CUSTOM", timestamp: index, name: "draft", value },
      { type: "STATE_DELTA", delta: patch },
      { type: "CUSTOM", name: "row", value: { index } },
      { type: "ACTIVITY_DELTA", messageId: "a", activityType: "draft", patch },
    ]) {
      written.push(event);
      writer.write(event);
    }
    if (index % 100 === 0) read.push(...live.read(runOf(parts)));
  }
  writer.flush();
  assert.ok(Object.values(parts).join("").length < 2_000_000);
  assert.deepEqual([...read, ...live.read(runOf(parts))], written);
  assert.deepEqual(new EventReader(runOf({})).read(runOf(parts)), written);
});
