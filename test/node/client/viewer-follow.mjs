// Followers and lists of runs, and the statuses of a run in subscriptions and in the latest feed.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { runsOf } from "../../../client/dist/runs.js";
import { conversationsOf } from "../../../client/dist/stores/conversations.js";
import { runListOf, runOf } from "../../../client/dist/stores/runs.js";
import { Site } from "../../../client/dist/stores/site.js";
import { TimelineStore } from "../../../client/dist/stores/timeline.js";
import { MAY_HANG } from "../until.mjs";
import { eventually, idsOf, viewersOn } from "./viewer-fixture.mjs";

const begin = viewersOn();

describe("a follower", { concurrency: true }, () => {
  test("goes from a run's stored text to its end, with one get", MAY_HANG, async (t) => {
    const { service, runs, tap } = await begin(t);
    const worker = await service.start("r", { title: "Report" });
    for (const text of ["Hello", " ", "wor"]) await worker.append("answer", text);
    const pieces = [];
    const live = runs.follow("r", { onText: (part, text) => pieces.push(`${part}:${text}`) });
    await eventually(() => live.current.state === "live");
    for (const [part, text] of [["answer", "ld"], ["answer", "\n "], ["__proto__", "a"], ["constructor", "b"]]) {
      await worker.append(part, text);
      await eventually(() => pieces.at(-1) === `${part}:${text}`); // or the server could merge deltas
    }
    await (await service.start("other")).append("answer", "not mine");
    await worker.publish("progress", "Half", { metadata: { percent: 50 } });
    await worker.ask("q", "Send?", { options: ["yes", "no"] });
    await eventually(() => live.current.run?.state === "waiting");
    await assert.rejects(live.current.answer("q", "maybe"), { code: "bad_answer", errCode: 20307 });
    await live.current.answer("q", "yes");
    await assert.rejects(live.current.answer("q", "no"), { name: "RequestError", code: "question_closed" });
    await live.current.cancel();
    const seen = await worker.get();
    assert.deepEqual([seen.questions.q.answer.value, seen.cancel_requested], ["yes", true]);
    await worker.ask("late", "Anything else?");
    await worker.end("failed", { error: { code: 503, description: "the model is down" } });
    assert.equal(await live.closed, undefined);
    assert.deepEqual(pieces, ["answer:Hello wor", "answer:ld", "answer:\n ", "__proto__:a", "constructor:b"]);
    assert.equal(tap.count('"op":"get"'), 1);

    const { progress, ...followed } = live.current.run;
    const { progress: storedProgress, ...stored } = await runs.get("r");
    assert.deepEqual(followed, stored);
    assert.deepEqual([progress.metadata, storedProgress.metadata], [{ percent: 50 }, { percent: 50 }]);
    assert.deepEqual([stored.state, stored.cancelledBy, stored.questions.q.answer.user, stored.questions.late.state], ["failed", "alice", "alice", "closed"]);
    assert.deepEqual(stored.error, { code: 503, description: "the model is down" });
  });

  test("closes open and later questions at a cancel, and may repeat a winning answer", MAY_HANG, async (t) => {
    const { service, runs } = await begin(t);
    const worker = await service.start("r");
    for (const id of ["answered", "open"]) await worker.ask(id, "Send?");
    const live = runs.follow("r");
    await eventually(() => live.current.state === "live");
    await live.current.answer("answered", "yes");
    await live.current.cancel();
    await live.current.answer("answered", "yes");
    await worker.ask("late", "Anything else?");
    await eventually(() => live.current.run?.questions.late !== undefined);
    for (const run of [live.current.run, await runs.get("r")]) {
      assert.deepEqual([run.state, ...["answered", "open", "late"].map((id) => run.questions[id].state)], ["running", "answered", "closed", "closed"]);
    }
  });

  test("needs no subscription for an ended run", MAY_HANG, async (t) => {
    const { service, runs, tap } = await begin(t);
    await (await service.start("r")).end("completed", { result: 1 });
    const live = runs.follow("r");
    await live.closed;
    assert.deepEqual([live.current.run?.result, live.current.state, tap.count("SUB status")], [1, "ended", 0]);
  });

  test("waits for a run that has not started, and ignores what only looks like it", MAY_HANG, async (t) => {
    const { service, runs } = await begin(t);
    const live = runs.follow("r");
    await eventually(() => live.current.reason?.code === "run_not_found");
    assert.deepEqual([live.current.run, live.current.state], [undefined, "waiting"]);
    await service.publish("workflow", "fake", { metadata: { run_event: "ended", rev: 2, state: "failed" } });
    await (await service.start("r")).append("answer", "here");
    await eventually(() => live.current.run?.parts.answer === "here" && live.current.state === "live");
    assert.deepEqual([live.current.run?.state, live.current.reason], ["running", undefined]);
  });

  test("reads a last delta that was lost on its way before it reports the end", MAY_HANG, async (t) => {
    const { service, runs, tap } = await begin(t);
    const worker = await service.start("r");
    const live = runs.follow("r");
    await eventually(() => live.current.state === "live");
    tap.lose("LAST");
    await worker.append("answer", "first ");
    await worker.append("answer", "LAST");
    await worker.end("completed");
    await live.closed;
    assert.deepEqual(live.current.run?.parts, { answer: "first LAST" });
  });

  test("ends with the reason of lost access, and retry continues without a duplicate", MAY_HANG, async (t) => {
    const { server, c, service, runs } = await begin(t);
    const worker = await service.start("r");
    await worker.append("answer", "one ");
    let text = "";
    const live = runs.follow("r", { onText: (_, piece) => (text += piece) });
    await eventually(() => live.current.state === "live");
    await server.putConversation(c, "owner", ["bob"]);
    assert.equal((await live.closed)?.kind, "access_ended");
    await worker.append("answer", "two");
    await server.putConversation(c, "owner", ["alice", "bob"]);
    live.current.retry();
    await eventually(() => live.current.state === "live");
    assert.equal(text, "one two");
  });

  test("ends without an error at a signal, at stop and when the client closes", MAY_HANG, async (t) => {
    const { service, runs, client } = await begin(t);
    await service.start("r");
    const leaving = new AbortController();
    const all = [runs.follow("r", { signal: leaving.signal }), runs.follow("r"), runs.follow("r"), runs.watch()];
    await eventually(() => all.every(({ current }) => current.state === "live"));
    leaving.abort();
    all[1].stop();
    assert.deepEqual(all.map(({ current }) => current.state), ["ended", "ended", "live", "live"]);
    await client.close();
    assert.deepEqual(await Promise.all([...all, runs.follow("r"), runs.watch()].map(({ closed }) => closed)), Array(6).fill(undefined));
  });
});

describe("lists and stores", { concurrency: true }, () => {
  test("a list follows starts and ends, within its filter and limit, and gets no deltas", MAY_HANG, async (t) => {
    const { c, service, runs, tap } = await begin(t);
    const start = (id) => service.start(id, { controllers: ["bob"] });
    const [, b] = [await start("a"), await start("b")];
    const [open, all] = [runs.watch({ states: ["running", "waiting"], limit: 2 }), runs.watch()];
    assert.equal(open.current.isLoading, true);
    await eventually(() => idsOf(open.current) === "b,a");
    await start("c");
    await eventually(() => idsOf(open.current) === "c,b");
    assert.equal(open.current.hasMore, true);
    await tap.whileOffline(() => b.end("completed"));
    await eventually(() => idsOf(open.current) === "c,a");
    assert.equal(open.current.hasMore, false);
    await eventually(() => all.current.runs.map(({ state }) => state).join() === "running,completed,running");
    assert.deepEqual(all.current.runs, (await runs.list()).runs);
    assert.equal(all.current.runs[0].canControl, false);
    await assert.rejects(runs.cancel("a"), { kind: "not_theirs" });
    assert.equal(tap.count(`SUB status.${c}.*`), 0);

    await Promise.all(Array.from({ length: 120 }, (_, i) => service.start(`burst${i}`)));
    const long = runs.watch({ limit: 200 });
    await eventually(() => long.current.runs.length === 123 && all.current.runs.length === 50 && all.current.hasMore);
  });

  test("bad input gets an error that names it", MAY_HANG, async (t) => {
    const { c, client, runs } = await begin(t);
    assert.throws(() => runsOf(client, "a.b"), { kind: "bad_conversation" });
    assert.throws(() => runsOf(undefined, c), /client is null/);
    assert.throws(() => runs.follow("a\nb"), /not a valid run id/);
    assert.throws(() => runs.watch({ states: ["done"] }), /states is \["done"\]/);
    await assert.rejects(runs.list({ limit: 101 }), /from 1 to 100/);
    await assert.rejects(runs.answer("r", "..", 1), /not a valid question id/);
    for (const value of [undefined, null, 1n, "x".repeat(100_000)]) await assert.rejects(runs.answer("r", "q", value), /expected a JSON value/);
    await assert.rejects(runs.get("r"), { code: "run_not_found" });
  });

  test("the stores behind the hooks are shared, and report a bad id as their reason", MAY_HANG, async (t) => {
    const { c, service, site, mount } = await begin(t);
    const list = runListOf(site, c, { states: ["running"] });
    assert.equal(runListOf(site, c, { states: ["running"] }), list);
    const [run, listed, bad] = [runOf(site, c, "r"), list, runOf(site, c, "")].map(mount);
    await (await service.start("r")).append("answer", "text");
    await eventually(() => run().run?.parts.answer === "text" && listed().runs.length === 1);
    assert.deepEqual([bad().state, bad().reason?.kind], ["ended", "bad_request"]);
    await assert.rejects(runOf(site, c, undefined).get().cancel(), /no run is loaded/);
  });
});

describe("the statuses of a run", { concurrency: true }, () => {
  /** An interval that no test waits for. */
  const conflateMillis = 60_000;

  async function subscribe({ c, client }, options) {
    const statuses = [];
    await client.conversation(c).subscribe({ ...options, onStatus: (status) => statuses.push(status) });
    return statuses;
  }

  test("pass minPriority and conflateMillis if they are deltas or events", MAY_HANG, async (t) => {
    const world = await begin(t);
    const statuses = await subscribe(world, { minPriority: "high", conflateMillis });
    const worker = await world.service.start("r");
    await worker.append("answer", "a");
    await worker.publish("engine", "skipped");
    await worker.append("answer", " ");
    await worker.end("completed");
    await eventually(() => statuses.length === 4);
    assert.deepEqual(
      statuses.map(({ text, run, append }) => [text, run, append]),
      [["Run started", "r", undefined], ["a", "r", "answer"], [" ", "r", "answer"], ["Run completed", "r", undefined]],
    );
  });

  test("held progress arrives before the run's end", MAY_HANG, async (t) => {
    const world = await begin(t);
    const worker = await world.service.start("r");
    const statuses = await subscribe(world, { conflateMillis });
    await world.service.publish("engine", "first");
    await worker.publish("progress", "50 %");
    await worker.end("completed");
    await eventually(() => statuses.some(({ category }) => category === "workflow"));
    assert.deepEqual(statuses.map(({ category }) => category), ["engine", "progress", "workflow"]);
  });

  test("a delta does not replace the held status of its category", MAY_HANG, async (t) => {
    const world = await begin(t);
    const worker = await world.service.start("r");
    const statuses = await subscribe(world, { conflateMillis });
    for (const text of ["first", "replaced", "held"]) await world.service.publish("engine", text);
    await worker.append("answer", "delta");
    await eventually(() => statuses.some(({ text }) => text === "delta"));
    assert.deepEqual(statuses.map(({ text }) => text), ["first", "held", "delta"]);
  });

  test("deltas can be left out of a history, and do not empty a timeline", MAY_HANG, async (t) => {
    const { c, service, client, site, mount } = await begin(t);
    const range = (from, to) => Array.from({ length: to - from }, (_, i) => `${from + i}`);
    for (const text of range(0, 3)) await service.publish("error", text);
    const worker = await service.start("r");
    for (const text of range(0, 1_100)) await worker.append("answer", text, "error");
    await service.publish("tool", "after");
    const plain = [...range(0, 3), "Run started", "after"];
    for (const [query, wanted] of [[{}, plain], [{ last: 3 }, plain.slice(-3)], [{ limit: 2 }, plain.slice(0, 2)]]) {
      assert.deepEqual(await Array.fromAsync(client.conversation(c).history({ ...query, deltas: false }), ({ text }) => text), wanted);
    }
    await assert.rejects(client.conversation(c).history({ deltas: "no" }).next(), { kind: "bad_request" });
    const timeline = mount(new TimelineStore(site, c));
    await eventually(() => timeline().state === "live");
    assert.deepEqual(timeline().statuses.map(({ text }) => text), [...plain.slice(0, -1), ...range(1_005, 1_100), "after"]);
  });

  test("give a feed's entry a readable preview and the open runs, whatever the categories", MAY_HANG, async (t) => {
    const { newConversation, connect, mount } = await begin(t);
    const { c, service } = await newConversation(["carol"]);
    const client = await connect("carol");
    const store = mount(conversationsOf(new Site({ client }), ["error"]));
    const updated = [];
    const feed = await client.latest(["error"], { onChange: (change) => updated.push(...change.updated) });
    async function shows(preview, runs) {
      const summary = { title: undefined, preview, runs };
      await eventually(() => isDeepStrictEqual(store().conversations, [{ id: c, status: undefined, ...summary }]));
      await eventually(() => isDeepStrictEqual(feed.summaries.get(c), summary));
    }
    const job = await service.start("job", { title: "Export", controllers: ["bob"] });
    const running = { id: "job", state: "running", title: "Export", canControl: false };
    for (const text of ["1/3\r2/3", "\rDear", " customer,\n"]) await job.append("answer", text);
    await job.append("call", '{"order":7}');
    await shows("Dear customer,", [running]);
    await job.ask("q", "Send it?");
    const later = await service.start("later");
    await service.publish("tool", "after the question");
    await shows("Send it?", [{ ...running, state: "waiting" }, { id: "later", state: "running", title: "", canControl: true }]);
    for (const run of [job, later]) await run.end("completed");
    await shows("after the question", []);
    assert.deepEqual(updated, [c]);
  });
});
