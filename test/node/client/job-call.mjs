// The job call beyond its table of outcomes, against the real server.
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { join } from "node:path";
import { after, before, describe, mock, test } from "node:test";
import { promisify } from "node:util";
import { deferred } from "../../../client/dist/deferred.js";
import { runsOf } from "../../../client/dist/runs.js";
import { createPublisher } from "../../../client/dist/server.js";
import { accessInToken } from "../directory.mjs";
import { MAY_HANG, until } from "../until.mjs";
import { jobsOn, untilStopped } from "./job-fixture.mjs";
import { Server } from "./statuswire.mjs";

const warn = mock.method(console, "warn", () => {});
const warningsOf = (c) => warn.mock.calls.map((call) => call.arguments[0]).filter((text) => text.includes(` in ${c}:`));
const boom = () => Promise.reject(new Error("boom"));
const retried = { queue: { retry: true } };
const is = (wanted) => ({ state }) => state === wanted;

describe("the job call", { concurrency: 3 }, () => {
  let server;
  let begin;
  before(async () => (begin = await jobsOn((server = await Server.start()))));
  after(() => server.close());

  const jobTest = (name, body, options) => test(name, MAY_HANG, async (t) => body(await begin(t, options), t));

  jobTest("an empty job takes a start, an end and at most a watch", async ({ c, service }) => {
    const methods = [];
    await createPublisher({ ...service, fetch: (url, init) => (methods.push(init.method), fetch(url, init)) }).job(c, "j", () => {});
    assert.match(methods.join(" "), /^PUT (GET )?POST$/);
  });

  jobTest("a mistake in the call is raised before the work", async ({ worker, job }) => {
    const work = mock.fn();
    const noConversation = accessInToken ? "not.an.id" : "unknown"; // without a directory, every valid id is one
    await assert.rejects(worker.job(noConversation, "j", work), { retryable: false });
    await assert.rejects(job(work, { ifExists: true }), { code: "run_not_found" });
    for (const options of [{ timeout: 5 }, { queue: {} }, { signal: true }, { category: "No" }, { bufferLength: 0 }]) await assert.rejects(job(work, options), { name: "RequestError" });
    assert.equal(work.mock.callCount(), 0);
  });

  jobTest("invalid output is dropped with one warning, and the last progress is kept", async ({ c, job, get }) => {
    await job(({ publish, part, progress, log }) => {
      publish({ category: "nonsense", text: "a" });
      publish({ category: "info", text: "a", metadata: { id: 1n } });
      part("answer").write({});
      for (let row = 1; row <= 10_000; row++) progress("Rows", row, 10_000);
      log("one");
      log("two\n");
    });
    const { state, parts, progress } = await get();
    assert.deepEqual([state, parts, progress.metadata], ["completed", { log: "one\ntwo\n" }, { step: 10_000, total_steps: 10_000 }]);
    assert.equal(warningsOf(c).length, 1);
  });

  jobTest("a result that cannot be stored is omitted, and a skipped step says so", async ({ c, worker, job, get }) => {
    for (const [id, result] of ["x".repeat(40_000), 1n, new Map([[1, 2]]), JSON.parse("[".repeat(500) + "]".repeat(500))].entries()) {
      assert.equal(await worker.job(c, id, () => result), result);
      assert.deepEqual((await get(id)).result, { result_omitted: true });
    }
    await assert.rejects(job(({ step }) => step("s", () => "x".repeat(40_000)).then(boom)), /boom/);
    await assert.rejects(job(({ step }) => step("s", boom).then(({ length }) => length)), /cannot be restored.*decode/);
  });

  jobTest("text beyond the buffer is marked as missing, and replaced text takes no space", async ({ job, get }) => {
    await job(async (running) => {
      for (let i = 0; i < 1_000; i++) running.replace("count", `${i}`);
      for (let i = 0; i < 1_000; i++) running.part("answer").write("a");
      await running.get();
      running.part("answer").write("end");
    }, { bufferLength: 100 });
    assert.deepEqual((await get()).parts, { count: "999", answer: `${"a".repeat(97)}\n[… text is missing here]\nend` });
  });

  jobTest("work stops if the reply to its start is lost and another worker takes the job", async ({ c, service, job, reaches }) => {
    const working = deferred();
    let isFirst = true;
    async function loseFirstReply(url, init) {
      const response = await fetch(url, init);
      if (!isFirst) return response;
      isFirst = false;
      await Promise.all([working.promise, reaches(is("timed_out"))]);
      await job(() => "second");
      throw new TypeError("fetch failed");
    }
    const first = createPublisher({ ...service, fetch: loseFirstReply });
    await assert.rejects(first.job(c, "j", (running) => (working.resolve(), untilStopped(running)), { timeout: "2s" }), { name: "AbortError", code: "stale_attempt" });
    assert.equal(await first.job(c, "j", boom), "second");
  });

  jobTest("flushed progress shows during blocking work, and a flush outlasts an outage", async ({ c, service, job, disconnect, reconnect }) => {
    const read = `fetch("${server.http}/v1/conversations/${c}/runs/j", { headers: { Authorization: "Bearer ${service.token}" } }).then((r) => r.text()).then(console.log)`;
    await job(async ({ progress, flush }) => {
      progress("Loading");
      progress("Compressing");
      await flush();
      assert.equal(JSON.parse(execFileSync(process.execPath, ["-e", read], MAY_HANG)).progress.text, "Compressing");
      disconnect();
      progress("Done");
      await flush();
      reconnect();
    });
  });

  jobTest("a question has the id under which release 0.6 stored it", async ({ job, get }) => {
    for (const approvers of [["bob", "alice"], ["alice", "bob"]]) await job(({ askAndRelease }) => askAndRelease("Go?", { approvers }));
    assert.deepEqual(Object.keys((await get()).questions), ["63d4954eec61bbacd34ceb1856d8fec2-1"]);
  });

  jobTest("a deadline that has passed before the call is not postponed", async ({ job }) => {
    const signal = AbortSignal.abort(new DOMException("late", "TimeoutError"));
    await assert.rejects(job(boom, { signal, queue: { retry: false, postpone: assert.fail } }), { name: "TimeoutError" });
  });

  jobTest("stream joins split characters, and refuses items whose text it does not know", async ({ job, get }) => {
    await job(async ({ stream }) => {
      await stream([...Buffer.from("é😀")].map((byte) => Uint8Array.of(byte)));
      await stream([{ word: "a" }, {}], { part: "words", text: ({ word }) => word });
      await assert.rejects(stream([{ word: "a" }]), /pass the option text/);
    });
    assert.deepEqual((await get()).parts, { answer: "é😀", words: "a" });
  });

  jobTest("keepText appends to the text of a failed attempt", async ({ job, get }) => {
    await assert.rejects(job(({ part }) => boom(part("answer").write("a")), retried));
    await job(({ part, retries }) => part("answer").write(`${retries}`), { keepText: true });
    assert.equal((await get()).parts.answer, "a1");
  });

  jobTest("ask waits for the answer, also over a timeout, and raises an expiry", async ({ job, answer, reaches, disconnect, reconnect }) => {
    const call = job(async ({ ask }) => {
      const given = await ask("Go?", { needsWorker: true });
      await assert.rejects(ask("Again?", { timeout: "100ms" }), { kind: "timeout" });
      return given;
    }, { timeout: "3s" });
    await reaches(is("waiting"));
    disconnect();
    await reaches(is("timed_out"));
    reconnect();
    await answer();
    assert.deepEqual(await call, { user: "alice", value: "yes" });
  });

  jobTest("ask goes on waiting if the watch shows a rejoin whose reply is lost", async ({ c, service, answer, reaches }) => {
    const [timedOut, rejoined, watched] = [deferred(), deferred(), deferred()];
    let isFirstRejoin = true;
    async function reorder(url, init) {
      const isWatch = url.includes("wait=");
      if (isWatch) await rejoined.promise;
      if (url.endsWith("/heartbeat")) await timedOut.promise;
      const response = await fetch(url, init);
      if (isWatch) watched.resolve();
      if (!isFirstRejoin || !String(init.body).includes("if_exists")) return response;
      isFirstRejoin = false;
      rejoined.resolve();
      await watched.promise;
      throw new TypeError("fetch failed");
    }
    const call = createPublisher({ ...service, fetch: reorder }).job(c, "j", ({ ask }) => ask("Go?", { needsWorker: true }), { timeout: "3s" });
    await reaches(is("timed_out"));
    timedOut.resolve();
    const [given] = await Promise.all([call, answer()]);
    assert.deepEqual(given, { user: "alice", value: "yes" });
  });

  jobTest("heartbeats go on while the reply to a rejoin is late", async ({ c, service }) => {
    const result = deferred();
    let hasRejoined = false;
    let heartbeats = 0;
    async function delayRejoin(url, init) {
      const isHeartbeat = url.endsWith("/heartbeat");
      if (isHeartbeat && !hasRejoined) throw new TypeError("fetch failed");
      const response = await fetch(url, init);
      if (isHeartbeat && ++heartbeats === 2) result.resolve(7);
      if (String(init.body).includes("if_exists")) {
        hasRejoined = true;
        await result.promise;
      }
      return response;
    }
    assert.equal(await createPublisher({ ...service, fetch: delayRejoin }).job(c, "j", () => result.promise, { timeout: "5s" }), 7);
  });

  jobTest("without a way to postpone, a second delivery waits for the first one's result", async ({ c, job, reaches }) => {
    const result = deferred();
    const first = job(() => result.promise, { timeout: "5s" });
    await reaches(is("running"));
    const shutdown = new AbortController();
    const [second, third] = [job(untilStopped), job(untilStopped, { signal: shutdown.signal })];
    await until(() => warningsOf(c).length === 2, "both to wait");
    shutdown.abort();
    await assert.rejects(third, { name: "AbortError" });
    result.resolve(7);
    assert.deepEqual([await first, await second], [7, 7]);
  });

  jobTest("a late start that finds the run completed stops the work and its step", async ({ job, get, disconnect, reconnect }) => {
    await job(() => 7);
    disconnect();
    assert.equal(await job(({ step }) => step("s", (running) => (reconnect(), untilStopped(running)))), 7);
    assert.equal(await get("j.s"), undefined);
  });

  jobTest("a failed step stops the steps beside it", async ({ job, get, reaches }) => {
    await assert.rejects(job(({ step }) => Promise.all([step("a", ({ ask }) => ask("Go?")), step("b", () => reaches(is("waiting"), "j.a").then(boom))])), /boom/);
    for (const id of ["j", "j.a", "j.b"]) assert.equal((await get(id)).state, "failed");
  });

  jobTest("a cancel of one step cancels the job, even if the work ignores it", async ({ job, get, cancel }) => {
    await job(({ step }) => step("s", (running) => running.get().then(() => cancel("j.s")).then(() => untilStopped(running))).catch(() => {}));
    assert.equal((await get()).state, "cancelled");
  });

  jobTest("a run that an operator fails stops the work", async ({ c, job }) => {
    const call = job(async (running) => {
      await running.get();
      await server.run("run", "end", c, "j", "--state", "failed");
      await untilStopped(running);
    });
    await assert.rejects(call, { code: "run_ended" });
  });

  jobTest("after its key is revoked, the work goes on but cannot commit", async ({ c, service }) => {
    const token = await server.run("key", "create", "brief", "--role", "service", "--bearer");
    const action = mock.fn();
    const call = createPublisher({ ...service, token }).job(c, "j", async (job) => {
      await job.get();
      await server.run("key", "revoke", "brief");
      await until(() => warningsOf(c).length > 0, "the warning");
      job.log("ignored");
      assert.equal(await job.step("s", () => 7), 7);
      await job.commit(action).catch(() => {});
    }, { timeout: "1s" });
    await assert.rejects(call, { name: "AuthenticationError" });
    assert.deepEqual([action.mock.callCount(), warningsOf(c).filter((text) => !text.includes("onError")).length], [0, 1]);
  });

  jobTest("a long outage neither slows the jobs nor keeps the process alive", async ({ c, service, disconnect }) => {
    disconnect();
    const program = `
      import { createPublisher } from "${new URL("../../../client/dist/server.js", import.meta.url)}";
      const publisher = createPublisher(${JSON.stringify(service)});
      for (let id = 0; id < 70; id++) await publisher.job("${c}", id, (job) => job.log("a"));
      console.log("done");`;
    // A wait of 2 s for each job would exceed the timeout.
    assert.equal((await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], MAY_HANG)).stdout, "done\n");
  }, { retryMillis: 2_000 });

  jobTest("a page follows a wait, a retry that keeps the answer, and two timeouts", async ({ c, job, answer, disconnect, reconnect }, t) => {
    const alice = await server.connect(t, { token: await server.sign("alice", 3_600) });
    let run;
    runsOf(alice, c).follow("j", { onChange: (view) => ({ run } = view) });
    const shows = (holds) => until(() => run && holds(run), () => `${holds}; the page has ${JSON.stringify(run)}`);
    const stall = async () => (disconnect(), await shows(is("timed_out")));
    await job(({ askAndRelease }) => askAndRelease("Go?"));
    await answer();
    await assert.rejects(job(({ part }) => boom(part("answer").write("old")), { queue: { retry: { afterMillis: 60_000 } } }));
    await shows(({ queued, error, retryAt, retries }) => queued && error === "The job failed." && retryAt instanceof Date && retries === undefined);
    await job(async ({ part }) => {
      part("answer").write("a");
      await shows(({ parts, retries, error, retryAt }) => parts.answer === "a" && retries === 1 && !error && !retryAt);
      await stall();
      reconnect();
      part("answer").write("b");
      await shows(({ state, parts, endedAt }) => state === "running" && parts.answer === "ab" && !endedAt);
      await stall();
      setImmediate(reconnect);
    }, { timeout: "1s" });
    await shows(is("completed"));
    assert.deepEqual([run.job, run.error, run.parts, Object.values(run.questions).map(({ state }) => state)], [true, undefined, { answer: "ab" }, ["answered"]]);
  });

  test("work goes on over a restore, and its text says what is missing", MAY_HANG, async (t) => {
    const restored = await Server.start(t);
    const { job, get, disconnect, reconnect } = await (await jobsOn(restored))(t);
    const backup = join(server.data, "job.backup");
    await job(async (running) => {
      running.part("answer").write("lost");
      await running.get();
      await restored.run("backup", backup);
      disconnect();
      await restored.run("restore", backup, "--replace");
      running.part("answer").write("kept");
      reconnect();
      await running.commit(() => {});
    });
    const { state, parts } = await get();
    assert.deepEqual([state, parts.answer], ["completed", "[… text is missing here]\nkept"]);
  });

  for (const [name, change] of Object.entries({
    "full storage": (text) => text,
    "full storage with another description": (text) => text.replaceAll("the storage for runs", "it"),
  })) {
    test(`${name} does not keep a run open`, MAY_HANG, async (t) => {
      async function changed(url, init) {
        const response = await fetch(url, init);
        return new Response(change(await response.text()), response);
      }
      const { job, reaches } = await (await jobsOn(await Server.start(t, "runs { storage: 1MB, text: 1MB }")))(t, { retryMillis: 200, fetch: changed });
      await job(({ part }) => part("answer").write("x".repeat(1_000_000)));
      await reaches(is("completed"));
    });
  }
});
