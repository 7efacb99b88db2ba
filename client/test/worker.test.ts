// How a worker ends, releases and withdraws, against a scripted fetch. test/node/client/jobs.mjs has the real server.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createPublisher, type Outcome, type RunOptions, type WorkerRun } from "../src/server.ts";
import { until } from "./until.ts";

const mayHang = { timeout: 120_000 };

type Fields = Record<string, unknown>;
const refusal = (status: number, errCode: number): Response =>
  Response.json({ error: { code: status, err_code: errCode, description: "refused" } }, { status });
const proxyRefusal = (): Response => new Response("Method Not Allowed", { status: 405 });

/** `replies` has the replies by method and path after the run's. `change` alters the run, and ends the long poll. */
function scripted(replies: Record<string, () => Response> = {}, stored: Fields = {}) {
  let run: Fields = { id: "r", state: "running", rev: 1, attempt: 1, timeout: "1h0m0s", ...stored };
  let wake: (() => void) | undefined;
  const sent: [string, Fields][] = [];
  const polls: (string | null)[] = []; // the revisions that the worker has known
  const change = (fields: Fields): void => {
    run = { ...run, ...fields, rev: Number(run.rev) + 1 };
    wake?.();
  };
  const publisher = createPublisher({
    url: "https://status.test",
    token: "token",
    retryMillis: 0,
    async fetch(address, { method, body, signal }) {
      const { pathname, search, searchParams } = new URL(address);
      polls.push(searchParams.get("rev"));
      if (searchParams.get("rev") === `${run.rev}`) {
        await new Promise<void>((resolve) => signal?.addEventListener("abort", (wake = () => resolve())));
      }
      if (method === "GET") return Response.json(run);
      const name = `${method} ${pathname.replace("/v1/conversations/c/runs/r", "")}${search}`.trim();
      const fields = JSON.parse((body as string | null) ?? "{}") as Fields;
      sent.push([name, fields]);
      if (name === "PUT /questions/q") change({ questions: { q: { state: "open" } } });
      return replies[name]?.() ?? Response.json(name === "POST /end" ? { ...run, state: fields.state } : run);
    },
  });
  return {
    publisher,
    sent,
    polls,
    change,
    names: () => sent.map(([name]) => name),
    start: (options: RunOptions = {}) => publisher.startRun("c", { id: "r", ...options }),
  };
}

test("the end after a cancel says what happened to the work", mayHang, async () => {
  const mayBeCommitted =
    "the run was cancelled, but attempt 1 had passed its point of no return and may have committed its work";
  const retry = { attempt: 2, no_return_attempt: 1 };
  const cases: [RunOptions, Fields, (reason: Error) => Outcome, Fields][] = [
    [{}, {}, () => ({}), { state: "cancelled" }],
    [{}, {}, (error) => ({ error }), { state: "cancelled" }],
    [{}, {}, ({ message }) => ({ error: message }), { state: "cancelled" }],
    [{}, {}, () => ({ error: new DOMException("aborted", "AbortError") }), { state: "cancelled" }],
    [
      {},
      {},
      (cause) => ({ error: new Error("the rollback failed", { cause }) }),
      { state: "cancelled", error: "An error occurred.", internal_error: "the rollback failed" },
    ],
    [{}, {}, () => ({ state: "completed" }), { state: "completed", sent_bytes: 0 }],
    [{}, retry, (error) => ({ error }), { state: "failed", error: mayBeCommitted }],
    [{}, retry, () => ({ state: "cancelled" }), { state: "cancelled" }],
  ];
  for (const [index, [options, stored, outcomeOf, want]] of cases.entries()) {
    const { start, change, sent } = scripted({}, stored);
    const run = await start(options);
    change({ cancel_requested: true });
    await until(() => run.signal.aborted);
    assert.equal(await run.end(outcomeOf(run.signal.reason)), want.state);
    assert.deepEqual(sent.at(-1), ["POST /end", want], `case ${index + 1}`);
  }
});

test("an end without an error goes by what the work knew of the cancel", mayHang, async () => {
  type Work = (run: WorkerRun, cancel: () => Promise<void>) => Promise<unknown>;
  const cases: [string, Work, string][] = [
    ["never looked", (_run, cancel) => cancel(), "completed"],
    ["saw the abort", (run, cancel) => cancel().then(() => run.signal.aborted), "cancelled"],
    ["caught the abort", (run, cancel) => cancel().then(() => run.signal.throwIfAborted()), "cancelled"],
    ["caught a refused commit", (run, cancel) => cancel().then(() => run.pointOfNoReturn()), "cancelled"],
    ["read the run", (run, cancel) => cancel().then(() => run.get()), "cancelled"],
    ["passed the signal on", (run, cancel) => Promise.all([AbortSignal.any([run.signal]), cancel()]), "failed"],
  ];
  for (const [name, work, want] of cases) {
    const { start, change, sent, polls } = scripted();
    const run = await start();
    const cancel = async (): Promise<void> => {
      change({ cancel_requested: true });
      await until(() => polls.includes("2"));
    };
    await work(run, cancel).catch((error: Error) => assert.equal(error.name, "AbortError"));
    assert.equal(await run.end(), want, name);
    if (want === "failed") assert.match(String(sent.at(-1)?.[1].internal_error), /pass `state`/);
  }
});

test("the point of no return fails closed", mayHang, async () => {
  for (const reply of [proxyRefusal, () => refusal(503, 20030), () => Response.json({ state: "running", rev: 2 })]) {
    const run = await scripted({ PATCH: reply }).start();
    await assert.rejects(run.pointOfNoReturn(), (error: { kind: string }) =>
      ["not_served", "unavailable"].includes(error.kind),
    );
    assert.equal(await run.end({ error: "not committed" }), "failed");
  }
});

test("a cancel that wins against the point of no return is an ordinary cancel", mayHang, async () => {
  const run = await scripted({ PATCH: () => refusal(409, 20315) }).start();
  await assert.rejects(
    run.pointOfNoReturn(),
    (error: Error) => error === run.signal.reason && error.name === "AbortError",
  );
  assert.equal(await run.end({ error: run.signal.reason }), "cancelled");
});

test("the abort is no error of a cancelled run, also as its internal error", mayHang, async () => {
  const { start, sent } = scripted({ PATCH: () => refusal(409, 20315) });
  const run = await start();
  await assert.rejects(run.pointOfNoReturn());
  await run.end({ internalError: run.signal.reason });
  assert.deepEqual(sent.at(-1)?.[1], { state: "cancelled" });
});

test("only the worker that holds an attempt queues the run again", mayHang, async () => {
  const holder = scripted({ "POST /release": proxyRefusal });
  const held = await holder.start({ attempt: 1 });
  await Promise.all([held.release(), held.release()]);
  assert.deepEqual(holder.sent.slice(1), [
    ["POST /release", { attempt: 1, worker: holder.sent[0]?.[1].worker, keep_timeout: true }],
  ]);

  const [joiner, skipper, finisher] = [scripted(), scripted({}, { cancel_requested: true }), scripted()];
  await (await joiner.start()).release();
  await (await skipper.start({ attempt: 2 })).release();
  const finished = await finisher.start({ attempt: 1 });
  await finished.end();
  await finished.release();
  assert.deepEqual([joiner.names(), skipper.names(), finisher.names()], [["PUT"], ["PUT"], ["PUT", "POST /end"]]);
});

test("an aborted ask withdraws its question, and stops waiting even if that fails", mayHang, async () => {
  const { start, names } = scripted({ "DELETE /questions/q?attempt=1": proxyRefusal });
  const run = await start({ attempt: 1 });
  const leaving = new AbortController();
  const asked = run.ask("Go?", { id: "q", signal: leaving.signal });
  await until(() => names().length === 2);
  leaving.abort(new Error("too slow"));
  await assert.rejects(asked, /too slow/);
  await assert.rejects(run.ask("Again?", { signal: leaving.signal }), /too slow/);
  assert.equal(await run.end(), "completed");
  assert.deepEqual(names(), ["PUT", "PUT /questions/q", "DELETE /questions/q?attempt=1", "POST /end"]);
});

test("an answer that came before the withdrawal is returned", mayHang, async () => {
  const answerFirst = (): Response => {
    change({ questions: { q: { state: "answered", answer: { user: "bob", value: "yes" } } } });
    return refusal(409, 20305);
  };
  const { start, change, names } = scripted({ "DELETE /questions/q": answerFirst });
  const run = await start();
  const leaving = new AbortController();
  const asked = run.ask("Go?", { id: "q", signal: leaving.signal });
  await until(() => names().length === 2);
  leaving.abort();
  assert.deepEqual(await asked, { user: "bob", value: "yes" });
  await run.end();
});

test("a release leaves the question of a waiting ask open", mayHang, async () => {
  const { start, names } = scripted();
  const run = await start({ attempt: 1 });
  const asked = assert.rejects(run.ask("Go?", { id: "q", signal: new AbortController().signal }), { kind: "closed" });
  await until(() => names().length === 2);
  await Promise.all([run.release(), asked]);
  assert.deepEqual(names(), ["PUT", "PUT /questions/q", "POST /release"]);
});

test("invalid options for queues and steps are refused before a request", mayHang, async () => {
  const { publisher, sent } = scripted();
  await assert.rejects(publisher.queueRun("c", { queueTimeout: "soon" }), /queueTimeout is "soon"/);
  await assert.rejects(publisher.queueRun("c", { parent: "" }), { kind: "bad_request" });
  await assert.rejects(publisher.listRuns("c", { parent: "r", steps: false }), { kind: "bad_request" });
  await assert.rejects(publisher.listRuns("c", { states: ["queued" as never] }), /use the option queued/);
  assert.deepEqual(sent, []);
});
