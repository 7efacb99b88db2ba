// The library for back ends against a scripted fetch. test/node/client/ai.mjs has the real server.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { inspect } from "node:util";
import * as fc from "fast-check";
import { type Chunk, ChunkDecoder, ChunkEncoder } from "../src/ai/format.ts";
import { storedFormOf } from "../src/server/job/result.ts";
import { createPublisher, type Publisher, StatuswireError } from "../src/server.ts";

const token = "sw_secret-token";
const url = "https://status.test/prefix/";
const mayHang = { timeout: 120_000 };

type Body = {
  id: string;
  text: string;
  append?: string;
  replace?: true;
  state?: string;
  internal_error?: string;
  error?: string;
};
const refusal = (code: number, errCode: number, description: string): Response =>
  Response.json({ error: { code, err_code: errCode, description } }, { status: code });

/** `reply` may replace the reply to a status. A long poll never returns. */
function scripted(reply: (status: Body) => Response | undefined = () => undefined): {
  publisher: Publisher;
  sent: Body[];
  ends: Body[];
} {
  const [sent, ends] = [[], []] as [Body[], Body[]];
  const publisher = createPublisher({
    url,
    token: `${token}\r\n`,
    async fetch(address, { method, body, signal }) {
      assert.match(address, /^https:\/\/status\.test\/prefix\/v1\/conversations\/c1\//);
      if (method === "GET") {
        return new Promise((_, reject) => signal?.addEventListener("abort", () => reject(new Error("aborted"))));
      }
      if (method === "PUT") {
        return Response.json({
          state: "running",
          rev: 1,
          timeout: "1h0m0s",
          ...((JSON.parse(body as string) as { replace?: true }).replace && { replace: true }),
        });
      }
      assert.ok(Buffer.byteLength(body as string) <= 65_536);
      const fields = JSON.parse(body as string) as Body;
      if (address.endsWith("/end")) return Response.json({ state: fields.state, rev: ends.push(fields) + 1 });
      sent.push(fields);
      return reply(fields) ?? Response.json({ seq: sent.length });
    },
  });
  return { publisher, sent, ends };
}

const replying = (run: object): Publisher =>
  createPublisher({ url, token, fetch: async () => Response.json({ rev: 2, attempt: 1, ...run }) });

test(
  "a start finds nothing to do in an unfinished run that was cancelled, or without an attempt",
  mayHang,
  async () => {
    for (const state of ["failed", "timed_out"]) {
      assert.equal(
        (await replying({ state, cancel_requested: true }).startRun("c1", { attempt: 2 })).alreadyEnded,
        state,
      );
      assert.equal((await replying({ state }).startRun("c1")).alreadyEnded, state);
    }
  },
);

test("an error of null, as a callback passes it, does not fail the run", mayHang, async () => {
  const run = await scripted().publisher.startRun("c1");
  assert.equal(await run.end({ error: null, result: 1 }), "completed");
});

test("writes are coalesced, stay in order with statuses, and are retried with the same id", mayHang, async () => {
  const faults = [
    () => refusal(503, 20030, "unavailable"),
    () => new Response("<html>", { status: 502 }),
    () => assert.fail("connection reset"),
  ];
  const { publisher, sent, ends } = scripted(() => faults.shift()?.());
  const run = await publisher.startRun("c1");
  for (const text of ["a", "", " ", "b"]) run.part("answer").write(text);
  void run.publish({ category: "tool", text: "status" });
  run.part("answer").write("c");
  assert.equal(await run.end({ result: 1 }), "completed");
  assert.deepEqual(
    sent.map(({ text }) => text),
    ["a b", "a b", "a b", "a b", "status", "c"],
  );
  assert.equal(new Set(sent.map(({ id }) => id)).size, 3);
  assert.deepEqual(
    [await run.end({ error: "late" }), ends],
    ["completed", [{ state: "completed", result: 1, sent_bytes: 4 }]],
  );
  assert.throws(() => run.part("answer").write("d"), { kind: "closed" });
});

for (const flushMillis of [undefined, 500]) {
  test(`the first text is sent at once, and later text in windows of ${flushMillis ?? 40} ms`, mayHang, async (t) => {
    t.mock.timers.enable({ apis: ["setTimeout"] });
    const interval = flushMillis ?? 40;
    const { publisher, sent } = scripted();
    const run = await publisher.startRun("c1", { flushMillis });
    for (const [millis, part, written, expected] of [
      [0, "a", "1", ["1"]],
      [1, "a", "2", []],
      [1, "b", "3", []],
      [interval - 3, "a", "4", []],
      [1, "a", "", ["24", "3"]],
      [interval, "a", "5", ["5"]],
    ] as const) {
      t.mock.timers.tick(millis);
      run.part(part).write(written);
      t.mock.timers.tick(0);
      await settle();
      assert.deepEqual(
        sent.splice(0).map(({ text }) => text),
        expected,
      );
    }
    await run.end();
  });
}

for (const [flushMillis, deltas] of [
  [undefined, 10],
  [40, 30],
] as const) {
  test(`at a busy server's pace, flushMillis ${flushMillis} gives ${deltas} deltas in 1.2 s`, mayHang, async (t) => {
    t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
    const { publisher, sent } = scripted(() => Response.json({ seq: 1, flush_ms: 120 }));
    const run = await publisher.startRun("c1", { flushMillis });
    const writeFor = async (millis: number): Promise<number> => {
      for (let passed = 0; passed < millis; passed += 10) {
        run.part("a").write("x");
        t.mock.timers.tick(10);
        await settle();
      }
      return sent.length;
    };
    const atFirst = await writeFor(300);
    assert.equal((await writeFor(1_200)) - atFirst, deltas);
    assert.match(sent.at(-1)?.id ?? "", new RegExp(`^~sw~\\w{12}~${sent.length}$`));
    await run.end();
  });
}

test("a burst from a stream is one delta, so its first token does not wait for a window", mayHang, async () => {
  const { publisher, sent } = scripted();
  const run = await publisher.startRun("c1");
  for await (const text of ["start", " text-start", " Hello"]) run.part("a").write(text);
  await run.end();
  assert.deepEqual(
    sent.map(({ text }) => text),
    ["start text-start Hello"],
  );
});

test("a flush, a status, a question, a half-full buffer and the end do not wait for the window", mayHang, async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { publisher, sent } = scripted();
  const run = await publisher.startRun("c1", { bufferLength: 20 });
  const part = run.part("a");
  for (const [text, act] of Object.entries({
    first: () => part.flush(),
    flush: () => part.flush(),
    status: () => run.publish({ category: "tool", text: "status" }),
    question: () => run.askWithoutWaiting("Go?"),
    "ten letters": () => run.ready(),
    end: () => run.end(),
  })) {
    part.write(text);
    await act();
    assert.equal(sent.findLast(({ append }) => append === "a")?.text, text);
  }
});

test("a write beyond the bound throws and fails the run, after the accepted text is stored", mayHang, async () => {
  const { publisher, sent, ends } = scripted();
  const run = await publisher.startRun("c1", { bufferLength: 10 });
  run.part("a").write("12345");
  run.part("b").write("67890");
  const ready = run.ready();
  for (const text of ["x", ""]) assert.throws(() => run.part("a").write(text), { kind: "buffer_full" });
  await assert.rejects(ready, { kind: "buffer_full" });
  await assert.rejects(run.end({ state: "completed" }), { kind: "buffer_full" });
  assert.deepEqual(
    [sent.map(({ text }) => text), ends.map(({ state }) => state), run.signal.aborted],
    [["12345", "67890"], ["failed"], true],
  );
});

test("by default, one synchronous loop can write as much as any server can store", mayHang, async () => {
  const run = await scripted(() => refusal(400, 20308, "too much text")).publisher.startRun("c1");
  const mebibyte = "x".repeat(2 ** 20);
  for (let part = 0; part < 64; part++) run.part(part).write(mebibyte);
  assert.throws(() => run.part(0).write("x"), { kind: "buffer_full" });
  await assert.rejects(run.end());
});

test("replaced text does not count towards the bound", mayHang, async () => {
  const { publisher, sent } = scripted();
  const run = await publisher.startRun("c1", { replace: true, bufferLength: 10 });
  for (const text of ["1111", "2222", "3333", "4444"]) {
    run.replace("plan", text);
    void run.publish({ category: "tool", text: "status" });
  }
  run.part("log").write("123456");
  assert.equal(await run.end(), "completed");
  assert.deepEqual(
    sent.slice(-3).map(({ text }) => text),
    ["4444", "status", "123456"],
  );
});

test("no delta splits a surrogate pair or exceeds the size of a status", mayHang, async () => {
  const { publisher, sent } = scripted();
  const run = await publisher.startRun("c1");
  const part = run.part("answer");
  const large = `${"😀".repeat(30_000)}${"\u0001".repeat(30_000)}`;
  part.write("x\ud83d");
  await part.flush();
  for (const text of ["\ude00y", large, "\udc00", "\ud83d"]) part.write(text);
  await run.end();
  assert.equal(sent.map(({ text }) => text).join(""), `x😀y${large}\ufffd\ufffd`);
  for (const { text } of sent) assert.doesNotMatch(text, /\p{Surrogate}|^$/u);
});

test("a replacement supersedes unsent text, and a long one continues as appends", mayHang, async () => {
  const { publisher, sent } = scripted();
  const run = await publisher.startRun("c1", { replace: true });
  run.part("plan").write("never sent\ud83d");
  for (const text of ["1", "2", "3"]) run.replace("plan", text);
  for (const text of [null, undefined, "", "+"]) run.part("plan").write(text);
  await run.part("plan").flush();
  run.replace("plan", "");
  await run.part("plan").flush();
  run.replace("plan", "é".repeat(40_000));
  await run.end();
  assert.deepEqual(
    sent.map(({ text, replace }) => [text.slice(0, 2), replace]),
    [
      ["3+", true],
      ["", true],
      ["éé", true],
      ["éé", undefined],
    ],
  );
  assert.equal(
    sent
      .slice(2)
      .map(({ text }) => text)
      .join(""),
    "é".repeat(40_000),
  );
  const plain = await publisher.startRun("c1");
  assert.throws(() => plain.replace("plan", "x"), {
    kind: "bad_request",
    code: "bad_request",
    errCode: 20101,
    message: /replace: true/,
  });
  assert.equal(await plain.end(), "completed");
});

test("text that is written after a replacement does not overtake it", mayHang, async () => {
  const { publisher, sent } = scripted();
  const run = await publisher.startRun("c1", { replace: true });
  run.part("log").write("before");
  run.replace("plan", "");
  run.part("log").write("after");
  await run.end();
  assert.deepEqual(
    sent.map(({ append, text }) => [append, text]),
    [
      ["log", "before"],
      ["plan", ""],
      ["log", "after"],
    ],
  );
});

test("a long error is cut at a character, within 4 kB of JSON", mayHang, async () => {
  for (const [character, count] of [
    ["a", 4_094],
    ["😀", 1_023],
    ["\n", 2_047],
    ["\u0001", 682],
  ] as const) {
    const { publisher, ends } = scripted();
    assert.equal(await (await publisher.startRun("c1")).end({ error: new Error(character.repeat(5_000)) }), "failed");
    assert.equal(ends[0]?.internal_error, character.repeat(count));
  }
});

test("text for a run that no longer exists is reported as lost", mayHang, async () => {
  const run = await scripted(() => Response.json({ seq: 1, joined: false })).publisher.startRun("c1");
  run.part("answer").write("text");
  await assert.rejects(run.end(), { code: "run_not_found" });
});

test("rejected text fails the run, and nothing follows the gap; a rejected status does not", mayHang, async () => {
  const { publisher, sent, ends } = scripted(({ text }) =>
    text === "bad" ? refusal(400, 20308, "too much text") : undefined,
  );
  const run = await publisher.startRun("c1");
  await assert.rejects(run.publish({ category: "tool", text: "bad" }), { errCode: 20308 });
  assert.equal(run.signal.aborted, false);
  run.part("a").write("bad");
  run.part("b").write("after");
  await assert.rejects(run.end(), { errCode: 20308 });
  assert.deepEqual([sent.length, ends, run.signal.aborted], [2, [{ state: "failed", error: "too much text" }], true]);
});

test("Retry-After delays the retry, unless the body has its own delay", mayHang, async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  const withDelay = JSON.stringify({ error: { code: 503, description: "busy", retry_after: 2 } });
  for (const [header, body, millis] of [
    [new Date(7_000).toUTCString(), "<html>", 7_000],
    ["3", "<html>", 3_000],
    ["9", withDelay, 2_000],
    ["soon", "", 0],
  ] as const) {
    const faults = [new Response(body, { status: 503, headers: { "Retry-After": header } })];
    const { publisher, sent } = scripted(() => faults.shift());
    const stored = publisher.publish("c1", { category: "tool", text: "a" });
    await settle();
    for (const [step, requests] of [
      [millis, 1],
      [50, 2],
    ] as const) {
      t.mock.timers.tick(step);
      await settle();
      assert.equal(sent.length, requests, header);
    }
    await stored;
  }
});

test("no error contains the token", mayHang, async () => {
  const status = { category: "tool", text: "x" };
  const failing = (fetch: () => Promise<Response>) => () =>
    createPublisher({ url, token, retryMillis: 0, fetch }).publish("c1", status);
  for (const act of [
    async () => createPublisher({ url, token: `${token}\nx` }),
    async () => createPublisher({ url: `https://user:${token}@status.test`, token }),
    async () => createPublisher({ url: token, token: url }),
    failing(() => Promise.reject(new TypeError(`bad header Bearer ${token}`))),
    failing(() =>
      Promise.reject(new TypeError("fetch failed", { cause: Object.assign(new Error(token), { headers: token }) })),
    ),
    failing(async () => refusal(401, 0, `unknown token ${token}`)),
    failing(async () => new Response(token, { status: 200 })),
    failing(async () => new Response(token, { status: 302 })),
  ]) {
    await assert.rejects(
      act,
      (error) => error instanceof StatuswireError && !inspect(error, { depth: 9 }).includes(token),
    );
  }
});

test("invalid ids and timeouts are rejected before a request", async () => {
  const { publisher } = scripted();
  await assert.rejects(publisher.publish("../admin", { category: "tool", text: "x" }), { kind: "bad_conversation" });
  await assert.rejects(publisher.startRun("c1", { id: ".." }), /not a valid run id/);
  await assert.rejects(publisher.startRun("c1", { timeoutMillis: NaN }), /timeoutMillis/);
  for (const flushMillis of [-1, NaN, Infinity]) {
    await assert.rejects(publisher.startRun("c1", { flushMillis }), /flushMillis is/);
  }
  for (const bufferLength of [0, NaN, "1" as never]) {
    await assert.rejects(publisher.startRun("c1", { bufferLength }), /bufferLength is/);
  }
  for (const id of ["", "a\u0000", "\ud83d", "é".repeat(129), 1.5, 2 ** 53]) {
    await assert.rejects(publisher.startRun("c1", { id }), /not a valid run id/);
  }
  for (const timeout of ["7 days", "5", 5 as never]) {
    await assert.rejects(publisher.startRun("c1", { timeout }), /timeout is/);
  }
  for (const attempt of [0, 1.5, "2" as never]) {
    await assert.rejects(publisher.startRun("c1", { attempt }), /an integer from 1/);
  }
  await assert.rejects(publisher.startRun("c1", { resume: true }), /resume needs an attempt/);
  await assert.rejects(publisher.startRun("c1", { ifNewest: "r" }), /ifNewest needs exclusive/);
  for (const user of ["", ".", "..", undefined as never]) {
    await assert.rejects(publisher.removeMember("c1", user), { kind: "bad_request" });
  }
});

test("chunks survive the run format wherever the text is cut", async () => {
  const text = fc.string({ unit: fc.constantFrom("a", "\n", "\u001e", '"', "😀", "\ud83d", "\ude00") });
  const chunk = fc.oneof(
    fc.record({ type: fc.constantFrom("text-delta", "reasoning-delta"), id: fc.constantFrom("1", "2"), delta: text }),
    fc.record({ type: fc.constant("tool-input-delta"), toolCallId: fc.constant("1"), inputTextDelta: text }),
    fc.record({ type: fc.constant("data-x"), data: text }),
  );
  /** One entry per UTF-16 unit of a delta, so that it does not matter how deltas are grouped. */
  const units = (chunks: readonly Chunk[]): string[] =>
    chunks.flatMap((one) => {
      const { delta, inputTextDelta, ...rest } = one as Chunk & { delta?: string; inputTextDelta?: string };
      return (delta ?? inputTextDelta)?.split("").map((unit) => JSON.stringify(rest) + unit) ?? [JSON.stringify(rest)];
    });
  const property = fc.property(fc.array(chunk), fc.integer({ min: 1, max: 80 }), (chunks, size) => {
    const [encoder, decoder] = [new ChunkEncoder(), new ChunkDecoder()];
    const stored = chunks.map((one) => encoder.encode(one)).join("");
    assert.doesNotMatch(stored, /\p{Surrogate}/u);
    const pieces = stored.match(new RegExp(`[^]{1,${size}}`, "gu")) ?? [];
    assert.deepEqual(units(pieces.flatMap((piece) => decoder.decode(piece))), units(chunks));
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
  assert.throws(() => new ChunkDecoder().decode("\u001enull\n"), /invalid record/);
});

test("a string in place of the options or the outcome is refused, and completes no run", async () => {
  const { publisher, ends } = scripted();
  await assert.rejects(publisher.startRun("c1", "r1" as never), /is "r1": expected an object/);
  await assert.rejects(publisher.queueRun("c1", "r1" as never), /is "r1": expected an object/);
  await assert.rejects(publisher.endRun("c1", "r1", "failed" as never), /the outcome is "failed"/);
  assert.equal(ends.length, 0);
  const run = await publisher.startRun("c1");
  await assert.rejects(run.end("failed" as never), /the outcome is "failed"/);
  assert.deepEqual(
    ends.map((end) => end.state),
    ["failed"],
  );
});

test("users see a deliberate error and a result, but no Error inside them", mayHang, async () => {
  const caught = Object.assign(new Error("SECRET text"), { config: "SECRET", toJSON: () => ({ config: "SECRET" }) });
  const { publisher, ends } = scripted();
  const run = await publisher.startRun("c1", { onError: () => "No paper." });
  await run.end({ error: { code: 7, causes: [caught] }, result: { reason: caught } });
  assert.deepEqual(ends, [
    {
      state: "failed",
      result: { reason: "An error occurred." },
      error: { code: 7, causes: ["No paper."] },
      internal_error: `{"code":7,"causes":["SECRET text"]}`,
    },
  ]);
});

test("users see no Error inside a job's result", async () => {
  const settled = await Promise.allSettled([Promise.reject(Object.assign(new Error("down"), { url: "SECRET" }))]);
  const { result } = storedFormOf(settled, { isStep: false, warn() {} });
  assert.deepEqual(result, [{ status: "rejected", reason: "An error occurred." }]);
});
