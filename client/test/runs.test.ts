// Runs against the server in memory. test/node/client/runs.mjs has them against the real one.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import fc from "fast-check";
import { type Client, createClient, type Status } from "../src/mod.ts";
import { type Runs, runsOf } from "../src/runs.ts";
import { runListOf, runOf } from "../src/stores/runs.ts";
import { Site } from "../src/stores/site.ts";
import { createTestServer, type TestServer } from "../src/testing.ts";
import { until } from "./until.ts";

const MAY_HANG = { timeout: 120_000 };

interface World {
  server: TestServer;
  client: Client;
  runs: Runs;
  /** What the client has sent. */
  sent: string[];
  /** The next frame from the server that contains this text is lost. */
  lose(text: string | undefined): void;
}

function begin(t: TestContext, user = "alice"): World {
  const server = createTestServer();
  server.createConversation("c", ["alice", "bob"]);
  const options = server.optionsFor(user);
  const sent: string[] = [];
  let lost: string | undefined;
  function Tapped(url: string): object {
    const real = new options.WebSocket!(url) as WebSocket;
    const outer = {
      send: (text: string) => (sent.push(text), real.send(text)),
      close: () => real.close(),
    } as unknown as WebSocket;
    Object.assign(real, {
      onopen: (event: Event) => outer.onopen?.(event),
      onclose: (event: CloseEvent) => outer.onclose?.(event),
      onmessage(event: MessageEvent) {
        if (lost !== undefined && new TextDecoder().decode(event.data).includes(lost)) lost = undefined;
        else outer.onmessage?.(event);
      },
    });
    return outer;
  }
  const client = createClient({ ...options, WebSocket: Tapped as never, timeoutMillis: 100_000 });
  t.after(() => client.close());
  return { server, client, runs: runsOf(client, "c"), sent, lose: (text) => (lost = text) };
}

const count = (sent: string[], text: string): number => sent.filter((one) => one.includes(text)).length;

test("a run is followed from its stored text to its end, with one get", MAY_HANG, async (t) => {
  const { server, runs, sent } = begin(t);
  const worker = server.startRun("c", "r", { title: "Report" });
  for (const text of ["Hello", " ", "wor"]) worker.append("answer", text);
  const pieces: string[] = [];
  const live = runs.follow("r", { onText: (part, text) => pieces.push(`${part}:${text}`) });
  await until(() => live.current.state === "live");
  worker.append("answer", "ld");
  worker.append("answer", "\n ");
  worker.append("__proto__", "a");
  worker.append("constructor", "b");
  server.startRun("c", "other").append("answer", "not mine");
  worker.publish("progress", "Half", { metadata: { percent: 50 } });
  worker.ask("q", "Send?", ["yes", "no"]);
  await until(() => live.current.run?.state === "waiting");
  await assert.rejects(live.current.answer("q", "maybe"), { code: "bad_answer", errCode: 20307 });
  await live.current.answer("q", "yes");
  await assert.rejects(live.current.answer("q", "no"), { name: "RequestError", code: "question_closed" });
  await live.current.cancel();
  assert.deepEqual([worker.answerTo("q")?.value, worker.cancelRequested], ["yes", true]);
  worker.ask("late", "Anything else?");
  worker.end("failed", { error: { code: 503, description: "the model is down" } });
  assert.equal(await live.closed, undefined);
  assert.deepEqual(pieces, ["answer:Hello wor", "answer:ld", "answer:\n ", "__proto__:a", "constructor:b"]);
  assert.equal(count(sent, '"op":"get"'), 1);

  const { progress, ...followed } = live.current.run!;
  const { progress: storedProgress, ...stored } = await runs.get("r");
  assert.deepEqual(followed, stored);
  assert.deepEqual([progress?.metadata, storedProgress?.metadata], [{ percent: 50 }, { percent: 50 }]);
  assert.deepEqual(
    [stored.state, stored.cancelledBy, stored.questions.q?.answer?.user, stored.questions.late?.state],
    ["failed", "alice", "alice", "closed"],
  );
  assert.deepEqual(stored.error, { code: 503, description: "the model is down" });
});

test("a cancel closes open and later questions, and a winning answer may be repeated", MAY_HANG, async (t) => {
  const { server, runs } = begin(t);
  const worker = server.startRun("c", "r");
  for (const id of ["answered", "open"]) worker.ask(id, "Send?");
  const live = runs.follow("r");
  await until(() => live.current.state === "live");
  await live.current.answer("answered", "yes");
  await live.current.cancel();
  await live.current.answer("answered", "yes");
  worker.ask("late", "Anything else?");
  await until(() => live.current.run?.questions.late !== undefined);
  for (const run of [live.current.run!, await runs.get("r")]) {
    assert.deepEqual(
      [run.state, ...Object.values(run.questions).map(({ state }) => state)],
      ["running", "answered", "closed", "closed"],
    );
  }
});

test("an ended run needs no subscription", MAY_HANG, async (t) => {
  const { server, runs, sent } = begin(t);
  server.startRun("c", "r").end("completed", { result: 1 });
  const live = runs.follow("r");
  await live.closed;
  assert.deepEqual([live.current.run?.result, live.current.state, count(sent, "SUB status")], [1, "ended", 0]);
});

test("a run that has not started is waited for, and what only looks like it is ignored", MAY_HANG, async (t) => {
  const { server, runs } = begin(t);
  const live = runs.follow("r");
  await until(() => live.current.reason?.code === "run_not_found");
  assert.deepEqual([live.current.run, live.current.state], [undefined, "waiting"]);
  server.publish("c", "workflow", "fake", { metadata: { run_event: "ended", rev: 2, state: "failed" } });
  server.startRun("c", "r").append("answer", "here");
  await until(() => live.current.run?.parts.answer === "here" && live.current.state === "live");
  assert.deepEqual([live.current.run?.state, live.current.reason], ["running", undefined]);
});

test("a last delta that was lost on its way is read before the end is reported", MAY_HANG, async (t) => {
  const { server, runs, lose } = begin(t);
  const worker = server.startRun("c", "r");
  const live = runs.follow("r");
  await until(() => live.current.state === "live");
  lose("LAST");
  worker.append("answer", "first ");
  worker.append("answer", "LAST");
  worker.end("completed");
  await live.closed;
  assert.deepEqual(live.current.run?.parts, { answer: "first LAST" });
});

test("any mix of appends, lost connections and retention gives the exact text once", MAY_HANG, async (t) => {
  const step = fc.constantFrom("append", "append", "append", "other", "cut", "expire", "ask", "tick", "tick");
  const property = fc.asyncProperty(fc.array(step, { minLength: 10, maxLength: 30 }), async (steps) => {
    const { server, runs, client } = begin(t);
    const worker = server.startRun("c", "r");
    const [heard, written] = [{ a: "", b: "" } as Record<string, string>, { a: "", b: "" }];
    const live = runs.follow("r", { onText: (part, text) => (heard[part] += text) });
    for (const [i, one] of steps.entries()) {
      if (one === "append") worker.append("a", `${i} `, "engine");
      if (one === "append") written.a += `${i} `;
      if (one === "other") worker.append("b", `${i} `, "tool");
      if (one === "other") written.b += `${i} `;
      if (one === "cut") server.cut();
      if (one === "expire") server.expire();
      if (one === "ask") worker.ask(`q${i}`, "?");
      if (one === "tick") await new Promise((resolve) => setTimeout(resolve, 1));
    }
    worker.end("completed");
    assert.equal(await live.closed, undefined);
    assert.deepEqual(heard, written);
    assert.deepEqual(live.current.run, await runs.get("r"));
    await client.close();
  });
  await fc.assert(property, { seed: 44, numRuns: 25 });
});

test("lost access ends it with the reason, and retry continues without a duplicate", MAY_HANG, async (t) => {
  const { server, runs } = begin(t);
  const worker = server.startRun("c", "r");
  worker.append("answer", "one ");
  let text = "";
  const live = runs.follow("r", { onText: (_, piece) => (text += piece) });
  await until(() => live.current.state === "live");
  server.removeMember("c", "alice");
  assert.equal((await live.closed)?.kind, "access_ended");
  worker.append("answer", "two");
  server.addMember("c", "alice");
  live.current.retry();
  await until(() => live.current.state === "live");
  assert.equal(text, "one two");
  server.reset();
  await until(() => live.current.state === "ended");
  assert.equal(live.current.reason?.code, "run_not_found");
});

test("a signal, stop and closing the client end it without an error", MAY_HANG, async (t) => {
  const { server, runs, client } = begin(t);
  server.startRun("c", "r");
  const leaving = new AbortController();
  const all = [runs.follow("r", { signal: leaving.signal }), runs.follow("r"), runs.follow("r"), runs.watch()];
  await until(() => all.every(({ current }) => current.state === "live"));
  leaving.abort();
  all[1]?.stop();
  assert.deepEqual(
    all.map(({ current }) => current.state),
    ["ended", "ended", "live", "live"],
  );
  await client.close();
  assert.deepEqual(
    await Promise.all([...all, runs.follow("r"), runs.watch()].map(({ closed }) => closed)),
    Array(6).fill(undefined),
  );
});

test("a list follows starts and ends, within its filter and limit, and hears no deltas", MAY_HANG, async (t) => {
  const { server, runs, sent } = begin(t, "bob");
  const start = async (id: string) => {
    const now = Date.now();
    await until(() => Date.now() > now); // the order is by time
    return server.startRun("c", id, { controllers: ["alice"] });
  };
  const [, b] = [await start("a"), await start("b")];
  const [open, all] = [runs.watch({ states: ["running", "waiting"], limit: 2 }), runs.watch()];
  const shows = (ids: string): Promise<void> => until(() => open.current.runs.map(({ id }) => id).join("") === ids);
  assert.equal(open.current.isLoading, true);
  await shows("ba");
  await start("c");
  await shows("cb");
  assert.equal(open.current.hasMore, true);
  server.cut();
  b.end("completed");
  await shows("ca");
  assert.equal(open.current.hasMore, false);
  await until(() => all.current.runs.map(({ state }) => state).join() === "running,completed,running");
  assert.deepEqual(all.current.runs, (await runs.list()).runs);
  assert.equal(all.current.runs[0]?.canControl, false);
  await assert.rejects(runs.cancel("a"), { kind: "not_theirs" });
  assert.equal(count(sent, "SUB status.c.*"), 0);

  for (let i = 0; i < 120; i++) server.startRun("c", `burst${i}`);
  const long = runs.watch({ limit: 200 });
  await until(() => long.current.runs.length === 123 && all.current.runs.length === 50 && all.current.hasMore);
});

test("minPriority and conflateMillis let deltas and events through", MAY_HANG, async (t) => {
  const { server, client } = begin(t);
  const heard: Status[] = [];
  await client
    .conversation("c")
    .subscribe({ minPriority: "high", conflateMillis: 60_000, onStatus: (status) => heard.push(status) });
  const worker = server.startRun("c", "r");
  worker.append("answer", "a");
  worker.publish("engine", "skipped");
  worker.append("answer", " ");
  worker.end("completed");
  await until(() => heard.length === 4);
  assert.deepEqual(
    heard.map(({ text, run, append }) => [text, run, append]),
    [
      ["Run started", "r", undefined],
      ["a", "r", "answer"],
      [" ", "r", "answer"],
      ["Run completed", "r", undefined],
    ],
  );
});

test("bad input gets an error that names it", MAY_HANG, async (t) => {
  const { client, runs } = begin(t);
  assert.throws(() => runsOf(client, "a.b"), { kind: "bad_conversation" });
  assert.throws(() => runsOf(undefined as never, "c"), /client is null/);
  assert.throws(() => runs.follow("a\nb"), /not a valid run id/);
  assert.throws(() => runs.watch({ states: ["done" as never] }), /states is \["done"\]/);
  await assert.rejects(runs.list({ limit: 101 }), /from 1 to 100/);
  await assert.rejects(runs.answer("r", "..", 1), /not a valid question id/);
  for (const value of [undefined, null, 1n, "x".repeat(100_000)]) {
    await assert.rejects(runs.answer("r", "q", value), /expected a JSON value/);
  }
  await assert.rejects(runs.get("r"), { code: "run_not_found" });
});

test("the stores behind the hooks are shared, and report a bad id as their reason", MAY_HANG, async (t) => {
  const { server, client } = begin(t);
  const site = new Site({ client });
  const [run, list, bad] = [runOf(site, "c", "r"), runListOf(site, "c", { states: ["running"] }), runOf(site, "c", "")];
  assert.equal(runListOf(site, "c", { states: ["running"] }), list);
  for (const store of [run, list, bad]) t.after(store.subscribe(() => {}));
  server.startRun("c", "r").append("answer", "text");
  await until(() => run.get().run?.parts.answer === "text" && list.get().runs.length === 1);
  assert.deepEqual([bad.get().state, bad.get().reason?.kind], ["ended", "bad_request"]);
  await assert.rejects(runOf(site, "c", undefined).get().cancel(), /no run is loaded/);
});
