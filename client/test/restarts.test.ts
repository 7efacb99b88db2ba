// Viewers of runs that are restarted or replace their text, against the server in memory.
// test/node/client/attempts.mjs has them against the real one.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import fc from "fast-check";
import { createClient } from "../src/mod.ts";
import { runsOf } from "../src/runs.ts";
import { runOf } from "../src/stores/runs.ts";
import { Site } from "../src/stores/site.ts";
import { createTestServer } from "../src/testing.ts";
import { until } from "./until.ts";

const mayHang = { timeout: 120_000 };

/** `hold(category)` delays that category's live statuses until the function that it returns is called. */
function begin(t: TestContext) {
  const server = createTestServer();
  server.createConversation("c", ["alice"]);
  const options = server.optionsFor("alice");
  const held = new Map<string, (() => void)[]>();
  function Delayed(url: string): object {
    const real = new options.WebSocket!(url) as WebSocket;
    const outer = { send: (text: string) => real.send(text), close: () => real.close() } as unknown as WebSocket;
    Object.assign(real, {
      onopen: (event: Event) => outer.onopen?.(event),
      onclose: (event: CloseEvent) => outer.onclose?.(event),
      onmessage(event: MessageEvent) {
        const queue = held.get(/^HMSG status\.c\.(\w+)/.exec(new TextDecoder().decode(event.data))?.[1] ?? "");
        if (queue) queue.push(() => outer.onmessage?.(event));
        else outer.onmessage?.(event);
      },
    });
    return outer;
  }
  function hold(category: string): () => number {
    const queue: (() => void)[] = [];
    held.set(category, queue);
    return () => {
      held.delete(category);
      for (const deliver of queue) deliver();
      return queue.length;
    };
  }
  const client = createClient({ ...options, WebSocket: Delayed as never, timeoutMillis: 100_000 });
  t.after(() => client.close());
  return { server, client, runs: runsOf(client, "c"), hold };
}

/** Builds the parts from the callbacks alone. */
function consumer() {
  const parts: Record<string, string> = {};
  const history: string[] = [];
  return {
    parts,
    history,
    onText: (part: string, text: string) => void history.push((parts[part] = (parts[part] ?? "") + text)),
    onReset: (part: string) => void delete parts[part],
  };
}

for (const state of ["failed", "timed_out"] as const) {
  test(`a run that ended as ${state} is followed into its next attempt`, mayHang, async (t) => {
    const { server, client, runs } = begin(t);
    const first = server.startRun("c", "r");
    first.append("answer", "The capital of");
    const heard = consumer();
    const states: string[] = [];
    const early = runs.follow("r", { ...heard, onChange: (view) => states.push(view.state) });
    await until(() => early.current.state === "live");
    first.end(state);
    assert.equal(await early.closed, undefined);
    const [late, store, open] = [
      runs.follow("r"),
      runOf(new Site({ client }), "c", "r"),
      runs.watch({ states: ["running"] }),
    ];
    t.after(store.subscribe(() => {}));
    await until(() => late.current.state === "ended" && store.get().state === "ended" && open.current.state === "live");
    const reconnected = new Promise((resolve) => client.on(({ type }) => type === "connected" && resolve(type)));
    server.cut();
    await reconnected;
    await until(() => open.current.state === "live");
    assert.equal(states.filter((one) => one === "ended").length, 1, "a reconnect does not report the end again");

    server.startRun("c", "r", { attempt: 2 }).append("answer", "It is Paris.");
    await until(() =>
      [early.current, late.current, store.get()].every(
        (view) => view.run?.parts.answer === "It is Paris." && view.state === "live",
      ),
    );
    await until(() => open.current.runs[0]?.attempt === 2);
    assert.deepEqual([heard.history, early.current.run?.endedAt], [["The capital of", "It is Paris."], undefined]);
    assert.throws(() => first.append("answer", "late"), { code: "stale_attempt" });
  });
}

for (const [slow, shown] of [
  ["workflow", "new"],
  ["engine", ""],
] as const) {
  test(`text is not mixed when the category ${slow} is late`, mayHang, async (t) => {
    const { server, runs, hold } = begin(t);
    const first = server.startRun("c", "r");
    first.append("answer", "old");
    const heard = consumer();
    const live = runs.follow("r", heard);
    await until(() => live.current.state === "live");
    const release = hold(slow);
    if (slow === "engine") first.append("answer", " and late");
    first.end("failed");
    const second = server.startRun("c", "r", { attempt: 2 });
    second.append("answer", shown);
    await until(() => live.current.run?.attempt === 2);
    assert.ok(release() > 0);
    second.append("answer", "!");
    second.end("completed");
    await until(() => live.current.run?.state === "completed");
    assert.deepEqual([heard.parts, live.current.run?.parts], [{ answer: `${shown}!` }, { answer: `${shown}!` }]);
    for (const text of heard.history) assert.match(text, /^(old( and late)?|(new)?!?)$/);
  });
}

test(
  "without onReset, onText continues while text only grows, and ends with an error otherwise",
  mayHang,
  async (t) => {
    const { server, runs } = begin(t);
    for (const id of ["restarted", "replaced"]) {
      server.startRun("c", id, { replace: true }).append("a", "one");
      const { parts, onText } = consumer();
      const live = runs.follow(id, { onText });
      await until(() => live.current.state === "live");
      const resumed = server.startRun("c", id, { attempt: 2, resume: true });
      await until(() => live.current.run?.attempt === 2);
      resumed.replace("a", "one two");
      await until(() => parts.a === "one two");
      if (id === "replaced") resumed.replace("a", "something longer");
      else server.startRun("c", id, { attempt: 3 }).append("a", "something longer");
      assert.equal((await live.closed)?.code, "text_replaced");
      live.current.retry();
      await until(() => live.current.state === "ended");
      assert.deepEqual([parts, live.current.reason?.code], [{ a: "one two" }, "text_replaced"]);
    }
  },
);

test("an answer counts only for the attempt that the user saw", mayHang, async (t) => {
  const { server, runs, client } = begin(t);
  server.startRun("c", 42 as never).ask("functions.deploy:0", "Deploy to staging?");
  const live = runs.follow(42);
  const other = runsOf(client, "c");
  await other.get(42);
  await until(() => live.current.state === "live");
  const old = live.current;
  const second = server.startRun("c", "42", { attempt: "next" });
  second.ask("functions.deploy:0", "Deploy to production?");
  await until(() => live.current.run?.questions["functions.deploy:0"]?.attempt === 2);
  await assert.rejects(old.answer("functions.deploy:0", "yes"), { code: "question_closed" });
  await assert.rejects(other.answer(42, "functions.deploy:0", "yes"), { code: "question_closed" });
  await assert.rejects(runs.answer(42, "functions.deploy:0", "yes", { attempt: 1 }), { code: "question_closed" });
  await live.current.answer("functions.deploy:0", "no");
  assert.equal(second.answerTo("functions.deploy:0")?.value, "no");
});

test("followers of failed runs that nobody stops do not pile up", mayHang, async (t) => {
  const { server, client } = begin(t);
  const ids = Array.from({ length: 13 }, (_, i) => `c${i}`);
  const leaving = new AbortController();
  const all = [];
  for (const id of ids) {
    server.createConversation(id, ["alice"]);
    server.startRun(id, "r").end("failed");
    const live = runsOf(client, id).follow("r", id === "c0" ? { signal: leaving.signal } : {});
    all.push(live);
    await live.closed;
  }
  for (const id of ids) server.startRun(id, "r", { attempt: 2 });
  const kept = [all[0]!, ...all.slice(3)];
  await until(() => kept.every(({ current }) => current.run?.attempt === 2));
  leaving.abort();
  assert.deepEqual(
    all.slice(0, 3).map(({ current }) => [current.state, current.run?.attempt]),
    [
      ["ended", 2],
      ["ended", 1],
      ["ended", 1],
    ],
  );
});

test("the first claim's settings apply, also for a delta that overtakes their event", mayHang, async (t) => {
  const { server, runs, hold } = begin(t);
  server.startRun("c", "r", { title: "Queued" }).append("a", "old");
  const heard = consumer();
  const live = runs.follow("r", heard);
  await until(() => live.current.state === "live");
  hold("workflow");
  server.startRun("c", "r", { attempt: 1, controllers: ["bob"], replace: true }).replace("a", "new");
  server.startRun("c", "r", { title: "Late", controllers: ["alice", "bob"] });
  await until(() => heard.history.length === 2);
  assert.deepEqual(
    [heard.history, live.current.run?.title, live.current.run?.canControl],
    [["old", "new"], "Queued", false],
  );
});

test("a list selects runs by their label", mayHang, async (t) => {
  const { server, runs } = begin(t);
  const list = runs.watch({ exclusive: "chat" });
  await until(() => list.current.state === "live");
  server.startRun("c", "job");
  const turn = server.startRun("c", "turn/1", { exclusive: "chat", ifNewest: null });
  assert.throws(() => server.startRun("c", "turn/2", { exclusive: "chat" }), { code: "run_exclusive" });
  turn.end("completed");
  assert.throws(() => server.startRun("c", "turn/2", { exclusive: "chat", ifNewest: null }), {
    code: "run_not_newest",
  });
  await until(() => list.current.runs[0]?.state === "completed");
  assert.deepEqual(
    list.current.runs.map(({ id, exclusive }) => [id, exclusive]),
    [["turn/1", "chat"]],
  );
  assert.deepEqual((await runs.list({ exclusive: "chat" })).runs, list.current.runs);
});

test("any mix of restarts, replacements, failures and outages ends with the exact text", mayHang, async (t) => {
  const step = fc.constantFrom(
    "append",
    "append",
    "other",
    "replace",
    "clear",
    "restart",
    "resume",
    "fail",
    "cut",
    "expire",
    "tick",
    "tick",
  );
  const property = fc.asyncProperty(fc.array(step, { minLength: 10, maxLength: 30 }), async (steps) => {
    const { server, runs, client } = begin(t);
    let worker = server.startRun("c", "r", { replace: true });
    const heard = consumer();
    const live = runs.follow("r", heard);
    const stored = new Set<string>(); // every text that the part a has had
    let text = "";
    for (const [i, one] of steps.entries()) {
      if (one === "fail") worker.end("failed");
      if (one === "fail" || one === "tick") await new Promise((resolve) => setTimeout(resolve, 1));
      if (one === "fail" || one === "restart" || one === "resume") {
        worker = server.startRun("c", "r", { attempt: "next", resume: one === "resume" });
      }
      if (one === "fail" || one === "restart" || one === "clear") text = "";
      if (one === "replace") text = `a${i}`;
      if (one === "replace" || one === "clear") worker.replace("a", text);
      if (one === "append") worker.append("a", `a${i}`);
      if (one === "append") text += `a${i}`;
      if (one === "other") worker.append("b", `b${i}`, "tool");
      if (one === "cut") server.cut();
      if (one === "expire") server.expire();
      stored.add(text);
    }
    worker.end("completed");
    await until(() => live.current.run?.state === "completed");
    const run = await runs.get("r");
    assert.deepEqual(live.current.run, run);
    assert.deepEqual([heard.parts.a ?? "", heard.parts.b], [text, run.parts.b]);
    assert.deepEqual(
      heard.history.filter((one) => one.startsWith("a") && !stored.has(one)),
      [],
    );
    await client.close();
  });
  await fc.assert(property, { seed: 55, numRuns: 25 });
});
