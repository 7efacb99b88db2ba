// Retried, resumed and exclusive runs against the real server: `@statuswire/client/server` as the
// workers, and `@statuswire/client/runs` as the viewers.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import { WebSocket } from "ws";
import { httpFallback } from "../../../client/dist/http.js";
import { runsOf } from "../../../client/dist/runs.js";
import { createPublisher } from "../../../client/dist/server.js";
import { MAY_HANG, until } from "../until.mjs";
import { Server } from "./statuswire.mjs";

const reaches = (live, holds) => until(() => holds(live.current), () => `${holds}; it is ${JSON.stringify(live.current).slice(0, 1_000)}`);

/** A WebSocket that never opens, as behind a proxy that blocks them. */
class Blocked {
  constructor() {
    setTimeout(() => this.onclose?.({ code: 1006, reason: "" }));
  }

  close() {}
}

const sockets = { "a WebSocket": () => WebSocket, HTTP: () => httpFallback({ WebSocket: Blocked, patienceMillis: 60_000 }) };

async function write(run, text) {
  run.part("answer").write(text);
  await run.part("answer").flush();
}

describe("attempts", { concurrency: true }, () => {
  let server;
  let service;
  let publisher;
  before(async () => {
    server = await Server.start();
    service = { url: server.http, token: await readFile(join(server.data, "keys", "service.token"), "utf8") };
    publisher = createPublisher(service);
  });
  after(() => server.close());

  async function begin(t, socket = WebSocket, options = {}) {
    const c = await server.newConversation("alice");
    const client = await server.connect(t, { token: await server.sign("alice", 3_600), WebSocket: socket, timeoutMillis: 60_000, ...options });
    const start = async (more, by = publisher) => {
      const run = await by.startRun(c, { id: "r", ...more });
      t.after(() => run.release().catch(() => {}));
      return run;
    };
    return { c, runs: runsOf(client, c), start };
  }

  test("of several workers with the same attempt, one starts", MAY_HANG, async (t) => {
    const { start } = await begin(t);
    for (const attempt of [1, 2]) {
      const results = await Promise.allSettled([1, 2, 3].map(() => start({ attempt })));
      assert.deepEqual(results.map(({ value, reason }) => `${value?.attempt ?? reason.code}`).toSorted(), [`${attempt}`, "attempt_taken", "attempt_taken"]);
    }
    await assert.rejects(start({ attempt: 1 }), { code: "stale_attempt", retryable: false });
    const next = await Promise.all([1, 2].map(() => start({ attempt: "next" })));
    assert.deepEqual(next.map(({ attempt }) => attempt).toSorted(), [3, 4]);
  });

  test("a start whose reply is lost takes one attempt", MAY_HANG, async (t) => {
    const { start } = await begin(t);
    await start({ attempt: "next" });
    let lost = 0;
    const lossy = async (url, init) => {
      const response = await fetch(url, init);
      if (init.method === "PUT" && lost++ === 0) throw new Error("connection reset");
      return response;
    };
    const run = await start({ attempt: "next" }, createPublisher({ ...service, fetch: lossy }));
    assert.deepEqual([run.attempt, lost], [2, 2]);
  });

  test("a takeover ends the old worker's signal and its question", MAY_HANG, async (t) => {
    const { c, start } = await begin(t);
    const old = await start({ attempt: 1 });
    const asked = old.ask("Deploy?").catch((error) => error);
    await until(async () => (await publisher.getRun(c, "r")).state === "waiting", "the question");
    await start({ attempt: 2 });
    assert.equal(await asked, old.signal.reason);
    assert.deepEqual([old.signal.reason.name, old.signal.reason.code], ["AbortError", "stale_attempt"]);
    assert.throws(() => old.part("answer").write("late"), { code: "stale_attempt" });
    await assert.rejects(old.end(), { code: "stale_attempt" });
  });

  test("a worker that has not noticed a takeover changes nothing", MAY_HANG, async (t) => {
    const { c, start } = await begin(t);
    const neverPolls = (url, init) => (url.includes("wait=") ? new Promise((_, reject) => init.signal.addEventListener("abort", reject)) : fetch(url, init));
    const unaware = createPublisher({ ...service, fetch: neverPolls });
    const acts = {
      write: (run) => write(run, "late"),
      publish: (run) => run.publish({ category: "progress", text: "late" }),
      ask: (run) => run.askWithoutWaiting("late"),
      end: (run) => run.end({ error: "late" }),
    };
    for (const attempt of [undefined, 1]) {
      for (const [name, act] of Object.entries(acts)) {
        const id = `${name}-${attempt}`;
        const old = await start({ id, attempt }, unaware);
        await start({ id, attempt: 2 });
        await assert.rejects(act(old), { code: "stale_attempt" }, id);
        await assert.rejects(old.end(), { code: "stale_attempt" }, id);
        const { state, parts, questions, progress } = await publisher.getRun(c, id);
        assert.deepEqual([old.signal.aborted, state, parts, questions, progress], [true, "running", {}, {}, undefined], id);
      }
    }
  });

  test("a retry skips a run that is completed or cancelled", MAY_HANG, async (t) => {
    const { c, runs, start } = await begin(t);
    await (await start({ id: "done", attempt: 1 })).end({ result: 7 });
    const cancelled = await start({ id: "cancelled", attempt: 1 });
    assert.equal(cancelled.alreadyEnded, undefined);
    await cancelled.release();
    await runs.cancel("cancelled");
    for (const [id, state] of [["done", "completed"], ["cancelled", "cancelled"]]) {
      for (const attempt of [1, 2, "next"]) {
        const retry = await start({ id, attempt });
        assert.deepEqual([retry.alreadyEnded, retry.signal.aborted, retry.attempt], [state, true, 1], `${id} ${attempt}`);
        assert.throws(() => retry.part("answer").write("again"));
        assert.equal(await retry.end({ error: "late" }), state);
      }
    }
    assert.equal((await publisher.getRun(c, "done")).result, 7);
  });

  test("a worker asks and exits, and another resumes with the text and the answer", MAY_HANG, async (t) => {
    const { c, runs, start } = await begin(t);
    const program = `
      import { createPublisher } from "${new URL("../../../client/dist/server.js", import.meta.url)}";
      const run = await createPublisher(JSON.parse(process.env.SERVICE)).startRun("${c}", { id: "r", attempt: "next", resume: true });
      run.part("answer").write("Refund? ");
      console.log((await run.askWithoutWaiting("Refund?", { id: 7, options: ["yes", "no"], timeout: "30d" })).state);
      await run.release();`;
    const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], { env: { SERVICE: JSON.stringify(service) }, signal: t.signal });
    assert.equal(stdout, "open\n");
    let text = "";
    const live = runs.follow("r", { onText: (_, piece) => (text += piece) });
    await reaches(live, ({ run }) => run?.state === "waiting");
    const { askedAt, expiresAt } = live.current.run.questions[7];
    assert.equal(Math.round((expiresAt - askedAt) / 3_600_000), 30 * 24);
    await live.current.answer(7, "yes");

    const second = await start({ attempt: "next", resume: true });
    const { parts, questions } = await second.get();
    assert.deepEqual([second.attempt, parts, questions[7].answer.value, questions[7].attempt], [2, { answer: "Refund? " }, "yes", 1]);
    assert.deepEqual(await second.ask("Refund?", { id: 7, options: ["yes", "no"] }), { user: "alice", value: "yes" });
    await write(second, "Done.");
    assert.equal(await second.end(), "completed");
    assert.equal(await live.closed, undefined);
    assert.equal(text, "Refund? Done.");
  });

  test("exclusive runs take turns", MAY_HANG, async (t) => {
    const { c, runs, start } = await begin(t);
    const exclusive = "chat & more";
    const first = await start({ id: "one", exclusive, ifNewest: null });
    await start({ id: "job" });
    await assert.rejects(start({ id: "two", exclusive }), { code: "run_exclusive", message: /"one"/ });
    await first.end();
    for (const ifNewest of [null, "job"]) await assert.rejects(start({ id: "two", exclusive, ifNewest }), { code: "run_not_newest" });
    await start({ id: "two", exclusive, ifNewest: "one" });
    for (const page of [await publisher.listRuns(c, { exclusive }), await runs.list({ exclusive })]) {
      assert.deepEqual(page.runs.map((run) => [run.id, run.exclusive]), [["two", exclusive], ["one", exclusive]]);
    }
    const { next } = await publisher.listRuns(c, { states: ["running"], limit: 1 });
    assert.deepEqual((await publisher.listRuns(c, { states: ["running"], cursor: next })).runs.map(({ id }) => id), ["job"]);
  });

  test("long descriptions are cut, and text is whole wherever it is split", MAY_HANG, async (t) => {
    const { c, start } = await begin(t);
    const long = "😀<".repeat(500_000);
    const run = await start({ id: 42, title: long, timeout: "7d" });
    for (const text of ["", null, "Hi \ud83d", undefined, "\ude00"]) await write(run, text);
    const question = await run.askWithoutWaiting(long);
    await run.askWithoutWaiting(long, { id: question.id });
    await assert.rejects(run.askWithoutWaiting(`${long}production`, { id: question.id }), /has another question/);
    assert.equal(await run.end({ error: new Error(long) }), "failed");
    const { id, title, error, parts } = await publisher.getRun(c, 42);
    assert.deepEqual([id, parts], ["42", { answer: "Hi 😀" }]);
    for (const text of [title, question.text, error]) assert.match(text, /^(😀<){50,820}😀?…?$/u);
  });

  for (const [transport, socket] of Object.entries(sockets)) {
    test(`over ${transport}, a viewer follows takeovers, a failure, a timeout and replacements`, MAY_HANG, async (t) => {
      const { runs, start } = await begin(t, socket());
      const [id, question] = ["jobs/a b?c#d%2e:é", "functions.deploy:0/.."];
      const parts = {};
      const shown = [];
      const live = runs.follow(id, { onText: (part, text) => shown.push((parts[part] = (parts[part] ?? "") + text)), onReset: (part) => delete parts[part] });
      const open = runs.watch({ states: ["running", "waiting"] });
      const shows = (text) => reaches(live, ({ run }) => run?.parts.answer === text);

      const first = await start({ id, attempt: 1, replace: true });
      await write(first, "one");
      await first.askWithoutWaiting("Deploy to staging?", { id: question });
      await reaches(live, ({ run }) => run?.state === "waiting" && run.parts.answer === "one");
      const stale = live.current;

      const second = await start({ id, attempt: 2 });
      await write(second, "two");
      await second.askWithoutWaiting("Deploy to production?", { id: question });
      await reaches(live, ({ run }) => run.questions[question]?.attempt === 2 && run.parts.answer === "two");
      await assert.rejects(stale.answer(question, "yes"), { code: "question_closed" });
      await live.current.answer(question, "no");
      await second.end({ error: "the model is down" });
      assert.equal(await live.closed, undefined);
      await reaches(open, (view) => view.runs.length === 0);

      await (await start({ id, attempt: 3, timeoutMillis: 100 })).release();
      await reaches(live, ({ run, state }) => run.state === "timed_out" && state === "ended");

      const last = await start({ id, attempt: 4, timeout: "1h" });
      await write(last, "four");
      await shows("four");
      await reaches(open, (view) => view.runs[0]?.attempt === 4);
      const table = "é|".repeat(50_000);
      for (const text of [table, "", "five"]) {
        last.replace("answer", text);
        await shows(text);
      }
      await last.end();
      await reaches(live, ({ run }) => run.state === "completed");
      assert.deepEqual([live.current.run, parts], [await runs.get(id), { answer: "five" }]);
      assert.deepEqual(shown.filter((text) => !table.startsWith(text)), ["one", "two", "four", "five"]);
    });
  }

  test("a viewer that was offline during a failure and a restart shows the new text", MAY_HANG, async (t) => {
    const network = { isUp: true, socket: undefined };
    const Switched = function (...args) {
      return network.isUp ? (network.socket = new WebSocket(...args)) : new Blocked();
    };
    const { runs, start } = await begin(t, Switched);
    const first = await start({ attempt: 1 });
    await write(first, "The capital of");
    const live = runs.follow("r");
    await reaches(live, ({ state }) => state === "live");
    network.isUp = false;
    network.socket.terminate();
    await reaches(live, ({ state }) => state === "offline");
    await first.end({ error: "killed" });
    await write(await start({ attempt: 2 }), "It is Paris.");
    network.isUp = true;
    await reaches(live, ({ run, state }) => state === "live" && run.attempt === 2);
    assert.deepEqual([live.current.run.state, live.current.run.parts], ["running", { answer: "It is Paris." }]);
  });
});
