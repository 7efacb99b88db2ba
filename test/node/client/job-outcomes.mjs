// Runs the job call's table of outcomes, which the Go and Python libraries share, against the real server.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, before, describe, mock, test } from "node:test";
import { createPublisher } from "../../../client/dist/server.js";
import { MAY_HANG, until } from "../until.mjs";
import { jobsOn, untilStopped } from "./job-fixture.mjs";
import { Server } from "./statuswire.mjs";

const { cases } = JSON.parse(await readFile(new URL("../../../internal/testutil/runstest/job_outcomes.json", import.meta.url), "utf8"));
const [later, postponed] = [new Error("the work postpones the job"), new Error("the call postpones the job")];

const warn = mock.method(console, "warn", () => {});
const logOf = (c) => warn.mock.calls.map((call) => call.arguments[0]).filter((text) => text.includes(` in ${c}:`));
const floodLines = (first, count) => Array.from({ length: count }, (_, i) => `${`${first + i}`.padStart(999, "0")}\n`);
const actionsIn = (list) => list.split(",").map((action) => action.replaceAll("+", ","));

const unavailable = (description) => Response.json({ error: { code: 503, err_code: 20030, description } }, { status: 503 });

async function loseReplies(url, init) {
  const response = await fetch(url, init);
  if (!url.endsWith("/statuses")) return response;
  await response.arrayBuffer();
  return unavailable("the status may not be stored");
}

const queueOf = ({ queue: kind, enqueued }) =>
  kind && {
    enqueuedAt: enqueued && new Date(Date.now() - (enqueued === "now" ? 0 : 60_000)),
    retry: (error) => (error === later ? { postponed: true, afterMillis: 60_000 } : kind === "retries" && { afterMillis: 60_000 }),
    postpone: () => postponed,
  };

const matchers = {
  text: (run, text) => (run.parts.answer ?? "") === text,
  error: (run, error) => (error === "" ? run.error === undefined : run.error?.includes(error)),
  user_error: (run, text) => run.userError === text,
  notice: (run, part) => run.parts[part]?.includes("[…"),
  keeps: (run, part, { flooded }) => run.parts[part].startsWith(floodLines(1, 100).join("")) && run.parts[part].endsWith(floodLines(flooded - 49, 50).join("")),
  questions: (run, count) => Object.keys(run.questions).length === count,
  queued: (run, queued) => Boolean(run.queued) === queued,
  retries: (run, retries) => (run.retries ?? 0) === retries,
  retry_at: (run, isSet) => run.retryAt instanceof Date === isSet,
};
const matching = (wanted, seen) => (run) => Object.entries(wanted).every(([field, value]) => (matchers[field] ? matchers[field](run, value, seen) : run[field] === value));

/** Returns a function that does a list of actions. `seen` records what the call could hide from the test. */
function performerOf(t, world, seen, shutdown) {
  const { app, c } = world;
  const started = () => world.reaches(() => true);
  function injectFault(seconds, faultyFetch) {
    seen.faultyFetch = faultyFetch;
    setTimeout(() => (seen.faultyFetch = undefined), 1_000 * seconds);
  }
  const actions = {
    queue: () => app.queueRun(c, { id: "j", title: "Queued" }),
    delete_run: async (job) => (job && (await started()), app.deleteRun(c, "j")),
    delete_conversation: async (job) => (job && (await started()), world.conversations.delete(c)),
    create: () => world.conversations.create(c, "alice"),
    get: (job) => job.get(),
    async ask_until(job, action) {
      const other = world.reaches(({ state }) => state === "waiting").then(() => perform([action]));
      await job.ask("Go?").finally(() => other);
    },
    cancel: () => started().then(() => world.cancel()),
    cancel_refused: () => assert.rejects(world.cancel(), { code: "run_not_cancelable" }),
    answer: () => world.answer(),
    async take(job) {
      await job?.get();
      seen.other = await app.startRun(c, { id: "j", attempt: "next" });
      t.after(() => seen.other.end());
    },
    finish: () => seen.other.end({ result: "ok" }),
    cancel_step: () => world.cancel("j.s"),
    proxy(_job, words) {
      const [status, seconds] = words.split(" ").map(Number);
      injectFault(seconds, async () => new Response("", { status }));
    },
    fill_disk: (_job, seconds) => injectFault(seconds, async (url, init) => (init.method === "GET" ? fetch(url, init) : unavailable("no space left on device"))),
    lose_replies: (_job, seconds) => injectFault(seconds, loseReplies),
    async take_label() {
      const run = await app.startRun(c, { id: "other", exclusive: "label" });
      t.after(() => run.end());
    },
    disconnect: world.disconnect,
    reconnect: world.reconnect,
    async time_out() {
      await started();
      world.disconnect();
      await world.reaches(({ state }) => state === "timed_out");
    },
    write: (job, text) => job.part("answer").write(text),
    flood(job, words) {
      const [part, count] = words.split(" ");
      seen.flooded = Number(count);
      for (const line of floodLines(1, seen.flooded)) job.part(part).write(line);
    },
    stream(job, list) {
      async function* pieces() {
        yield "a";
        await perform(actionsIn(list), job);
      }
      return job.stream(pieces());
    },
    notice_stop: (job) => until(() => job.signal.aborted, "the job's signal"),
    read_signal: (job) => void job.signal,
    check_signal: (job) => job.signal.throwIfAborted(),
    fetch_signal({ signal }) {
      signal.throwIfAborted();
      return new Request("http://127.0.0.1/", { signal });
    },
    begin_shutdown: () => shutdown.abort(),
    deadline(job) {
      shutdown.abort(new DOMException("deadline", "TimeoutError"));
      return untilStopped(job);
    },
    dotted_step: (job) => job.step("s.s", (step) => perform(["forbidden"], step)),
    ask_of: (job, users) => job.askAndRelease("Go?", { approvers: users.replace("owner", "alice").split(" ") }),
    ask: async (job) => assert.equal((await job.askAndRelease("Go?")).value, "yes"),
    commit: (job, list) => job.commit(() => (seen.commits++, list && perform(actionsIn(list), job))),
    stop: untilStopped,
    fail: () => Promise.reject(new Error("boom")),
    panic: () => Promise.reject("boom"),
    postpone: () => Promise.reject(later),
    shut_down: (job) => (shutdown.abort(), untilStopped(job)),
    step: async (job, list) => assert.equal(await job.step("s", (step) => perform(actionsIn(list), step)), "ok"),
    ignore: (job, action) => perform([action], job).catch(() => {}),
    forbidden: () => assert.fail("the work went too far"),
  };
  async function perform(list, job) {
    try {
      for (const [name, ...words] of list.map((action) => action.split(" "))) await (actions[name] ?? assert.fail(`unknown action ${name}`))(job, words.join(" "));
      return "ok";
    } catch (error) {
      if (error instanceof assert.AssertionError) seen.mistake ??= error;
      throw (seen.thrown = error);
    }
  }
  return perform;
}

async function deliver(t, world, delivery) {
  const [seen, shutdown] = [{ commits: 0 }, new AbortController()];
  const perform = performerOf(t, world, seen, shutdown);
  const throughProxy = (url, init) => (seen.faultyFetch ?? fetch)(url, init);
  const worker = createPublisher({ ...world.service, fetch: throughProxy, retryMillis: delivery.impatient && 200 });
  const earlierLines = logOf(world.c).length;
  const hasLogged = (text) => logOf(world.c).slice(earlierLines).join("\n").includes(text);
  await perform(delivery.before ?? []);
  const options = { queue: queueOf(delivery), timeout: delivery.timeout, exclusive: delivery.exclusive && "label", signal: shutdown.signal };
  if (delivery.marks) options.onError = (error) => (error instanceof Error ? "Out of paper." : undefined);
  options.onOutcome = (outcome) => (seen.outcome = outcome);
  const meanwhile = delivery.meanwhile && until(() => hasLogged("another worker holds"), "the wait").then(() => perform(delivery.meanwhile));
  const [{ status, value, reason }] = await Promise.allSettled([worker.job(world.c, "j", (job) => perform(delivery.work, job), options)]);
  world.reconnect();
  await meanwhile;
  assert.ifError(seen.mistake);
  const calls = { returns: status === "fulfilled", postponed: reason === postponed, excluded: reason?.code === "run_exclusive", raises: reason === seen.thrown };
  assert.equal(Object.keys(calls).find((name) => calls[name]) ?? reason, delivery.call);
  if ("result" in delivery) assert.equal(value, delivery.result);
  if ("outcome" in delivery) assert.equal(seen.outcome, delivery.outcome);
  assert.ok(hasLogged(delivery.logs ?? ""), `the log is ${logOf(world.c)}`);
  if (delivery.inner) await world.reaches(matching(delivery.inner), "j.s.s");
  assert.equal(seen.commits, delivery.commits ?? 0);
  const becomes = (wanted, id) => (wanted.state === "missing" ? assert.rejects(world.app.getRun(world.c, id), { code: /^(run_not_found|unknown_conversation)$/ }) : world.reaches(matching(wanted, seen), id));
  await becomes(delivery.run, "j");
  if (delivery.step) await becomes(delivery.step, "j.s");
}

describe("the outcomes of the job call", { concurrency: 3 }, () => {
  let server;
  let begin;
  before(async () => (begin = await jobsOn((server = await Server.start()))));
  after(() => server.close());

  for (const [name, deliveries] of Object.entries(cases)) {
    if (deliveries[0].signal === false) continue;
    test(name, MAY_HANG, async (t) => {
      const world = await begin(t);
      for (const delivery of deliveries) await deliver(t, world, delivery);
    });
  }
});
