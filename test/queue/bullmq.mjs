// The job call with its adapter, in real BullMQ workers on Redis.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { after, before, test } from "node:test";
import { DelayedError, FlowProducer, Queue, RateLimitError, UnrecoverableError, WaitingChildrenError, WaitingError, Worker } from "bullmq";
import Redis from "ioredis";
import { bullmq, endDroppedRuns } from "../../client/dist/bullmq.js";
import { deferred } from "../../client/dist/deferred.js";
import { jobsOn, untilStopped } from "../node/client/job-fixture.mjs";
import { Server } from "../node/client/statuswire.mjs";
import { MAY_HANG, until } from "../node/until.mjs";
import { startRedis } from "./redis.mjs";

const hour = 3_600_000;
const boom = () => Promise.reject(new Error("boom"));
const becomes = (task, state) => until(async () => (await task.getState()) === state, async () => `the job to be ${state}; it is ${await task.getState()}`);

let redis, server, begin;
before(async () => {
  [redis, server] = await Promise.all([startRedis(), Server.start()]);
  begin = await jobsOn(server);
});
after(() => Promise.all([server?.close(), redis?.close()]));

function queueTest(name, body, publisherOptions) {
  test(name, MAY_HANG, async (t) => {
    const { connection } = redis;
    const world = await begin(t, publisherOptions);
    const queue = new Queue(world.c, { connection });
    t.after(() => queue.close());
    function serve(work, options, workerOptions) {
      const processor = (task, token) => world.job((job) => work(job, task, token), { ...options, queue: bullmq(task, token) });
      const worker = new Worker(world.c, processor, { connection, lockDuration: hour, ...workerOptions });
      t.after(() => worker.close(true));
      return worker;
    }
    const has = async (wanted) => {
      const run = await world.get();
      assert.deepEqual(Object.fromEntries(Object.keys(wanted).map((field) => [field, run[field]])), wanted);
      return run;
    };
    await body({ ...world, queue, serve, has, add: (options) => queue.add("j", {}, options) }, t);
  });
}

const hoursUntil = ({ retryAt }) => Math.round((retryAt - Date.now()) / hour);

queueTest("work that blocks beyond its timeout is completed", async ({ c, service, add, serve, has }) => {
  const untilTimedOut = `
    const get = () => fetch("${server.http}/v1/conversations/${c}/runs/j?wait=25s", { headers: { Authorization: "Bearer ${service.token}" } });
    while ((await (await get()).json()).state !== "timed_out");`;
  serve((job) => {
    job.part("answer").write("a");
    execFileSync(process.execPath, ["--input-type=module", "-e", untilTimedOut], MAY_HANG);
    job.part("answer").write("b");
  }, { timeout: "1s" });
  await becomes(await add(), "completed");
  await has({ state: "completed", attempt: 1, parts: { answer: "ab" } });
});

for (const [type, hours] of Object.entries({ fixed: [1, 1], exponential: [1, 2], custom: [3, 6] })) {
  queueTest(`a job with ${type} backoff is queued until its last try fails`, async ({ add, serve, has }) => {
    serve(boom, {}, { settings: { backoffStrategy: (made) => 3 * made * hour } });
    const task = await add({ attempts: 3, backoff: { type, delay: hour } });
    for (const wanted of hours) {
      await becomes(task, "delayed");
      assert.equal(hoursUntil(await has({ queued: true, error: "boom", cancelable: true })), wanted);
      await task.promote();
    }
    await becomes(task, "failed");
    await has({ state: "failed", retries: 2 });
  });
}

const lastTries = {
  UnrecoverableError: [() => Promise.reject(new UnrecoverableError("boom")), { settings: { backoffStrategy: () => 1 } }],
  maxStartedAttempts: [boom, { maxStartedAttempts: 1 }],
  "a backoff of -1": [boom, { settings: { backoffStrategy: () => -1 } }],
};
for (const [name, [work, workerOptions]] of Object.entries(lastTries)) {
  queueTest(`${name} fails a job that has attempts left`, async ({ add, serve, has }) => {
    serve(work, {}, workerOptions);
    await becomes(await add({ attempts: 3, backoff: { type: "custom" } }), "failed");
    await has({ state: "failed", error: "boom", attempt: 1 });
  });
}

queueTest("a deletion stops a flow's child, and its parent does not start", async ({ c, app, serve, reaches }, t) => {
  const flows = new FlowProducer({ connection: redis.connection });
  t.after(() => flows.close());
  serve(untilStopped);
  const { job: parent, children } = await flows.add({ name: "parent", queueName: `${c}-parents`, children: [{ name: "j", queueName: c, opts: { attempts: 3 } }] });
  await reaches(() => true);
  await app.deleteRun(c, "j");
  await becomes(children[0].job, "failed");
  assert.equal(await parent.getState(), "waiting-children");
});

queueTest("of the jobs from before a deletion, only a scheduler's starts in the next conversation", async ({ c, conversations, queue, add, serve, get, has }) => {
  const old = await add({ timestamp: Date.now() - hour });
  const scheduled = await queue.upsertJobScheduler("daily", { every: 24 * hour, startDate: Date.now() + hour });
  await conversations.delete(c);
  await conversations.create(c, "carol");
  serve(() => "done");
  await becomes(old, "completed");
  assert.equal(await get(), undefined);
  await scheduled.promote();
  await becomes(scheduled, "completed");
  await has({ state: "completed" });
});

queueTest("a manual retry runs after the queue's counts are reset", async ({ add, serve, has }) => {
  serve((job) => job.retries === 2 || boom());
  const task = await add({ attempts: 2 });
  await becomes(task, "failed");
  await task.retry("failed", { resetAttemptsMade: true, resetAttemptsStarted: true });
  await becomes(task, "completed");
  await has({ state: "completed", retries: 2 });
});

queueTest("a delayed job is queued, and a cancel skips it", async ({ add, serve, has, reaches, cancel }) => {
  serve((_job, task, token) => task.moveToDelayed(Date.now() + hour, token).then(() => Promise.reject(new DelayedError())));
  const task = await add();
  await reaches(({ queued }) => queued);
  assert.equal(hoursUntil(await has({ error: undefined })), 1);
  await cancel();
  await task.promote();
  await becomes(task, "completed");
  await has({ state: "cancelled", attempt: 1 });
});

queueTest("a job that waits for its children is queued", async ({ c, add, serve, has, reaches }, t) => {
  const children = new Queue(`${c}-children`, { connection: redis.connection });
  t.after(() => children.close());
  serve(async (_job, task, token) => {
    await children.add("child", {}, { parent: { id: task.id, queue: task.queueQualifiedName } });
    if (await task.moveToWaitingChildren(token)) throw new WaitingChildrenError();
  });
  await becomes(await add(), "waiting-children");
  await reaches(({ queued }) => queued);
  await has({ error: undefined });
});

queueTest("a rate limit and a move to the waiting list are no failures", async ({ queue, add, serve, has }) => {
  serve(async (job, task, token) => {
    if (job.attempt === 1) throw await queue.rateLimit(50).then(() => new RateLimitError());
    if (job.attempt === 2) throw await task.moveToWait(token).then(() => new WaitingError());
  }, {}, { limiter: { max: 100, duration: 50 } });
  await becomes(await add(), "completed");
  await has({ state: "completed", attempt: 3, retries: undefined });
});

for (const attempts of [1, 2]) {
  queueTest(`a shutdown on try 1 of ${attempts} leaves the job to the next worker`, async ({ add, serve, has, reaches }) => {
    const shutdown = new AbortController();
    const worker = serve(untilStopped, { signal: shutdown.signal });
    const task = await add({ attempts });
    await reaches(() => true);
    await Promise.all([worker.close(), shutdown.abort()]);
    await has({ queued: true, error: undefined });
    serve(() => {});
    await becomes(task, "completed");
    await has({ state: "completed", retries: undefined });
  });
}

queueTest("work that a shutdown may have cut short is not retried", async ({ add, serve, has, reaches }) => {
  const shutdown = new AbortController();
  serve((job) => untilStopped(job).catch(() => "half"), { signal: shutdown.signal });
  const task = await add({ attempts: 3 });
  await reaches(() => true);
  shutdown.abort();
  await becomes(task, "failed");
  await has({ state: "failed", attempt: 1 });
});

for (const [name, finish, wanted] of [["returns", () => "first", { state: "completed" }], ["throws", boom, { queued: true, error: "boom" }]]) {
  queueTest(`a duplicate uses no retry, and the worker that lost its lock ${name}`, async ({ queue, add, serve, has, reaches }) => {
    const gate = deferred();
    const first = serve(() => gate.promise.then(finish), {}, { skipStalledCheck: true });
    const task = await add();
    await reaches(() => true);
    const client = new Redis(redis.connection);
    assert.equal(await client.del(`${task.queueQualifiedName}:${task.id}:lock`).finally(() => client.quit()), 1);
    const second = serve(() => assert.fail("the duplicate ran"), {}, { stalledInterval: 100 });
    await becomes(task, "delayed");
    await second.close();
    await task.changeDelay(hour);
    assert.equal((await queue.getJob(task.id)).attemptsMade, 0);
    await has({ attempt: 1, queued: undefined });

    await Promise.all([once(first, "error"), gate.resolve()]);
    await first.close();
    await has(wanted);
    serve(() => "third");
    await task.promote();
    await becomes(task, "completed");
    assert.equal((await queue.getJob(task.id)).returnvalue, name === "returns" ? "first" : "third");
  });
}

/** Queues the job `j` and its parent `next`, and starts their worker. Returns what that has seen. */
async function startFlow(t, { app, c, worker: publisher }, work, opts, workerOptions) {
  const { connection } = redis;
  const seen = { deliveries: 0, calls: [] };
  const worker = new Worker(c, (task, token) => {
    seen.deliveries++;
    return publisher.job(c, task.name, (job) => seen.calls.push(job.id) && job.id === "j" && work(job), { queue: bullmq(task, token) });
  }, { connection, ...workerOptions });
  worker.on("failed", endDroppedRuns(publisher, ({ name }) => ({ conversation: c, id: name })));
  const flows = new FlowProducer({ connection });
  t.after(() => Promise.all([worker.close(true), flows.close()]));
  for (const id of ["j", "next"]) await app.queueRun(c, { id });
  await flows.add({ name: "next", queueName: c, children: [{ name: "j", queueName: c, opts: { failParentOnFailure: true, ...opts } }] });
  return seen;
}

queueTest("a flow waits for a step's answer, also in an outage, without repeating the work", async (world, t) => {
  const seen = await startFlow(t, world, ({ step }) => step("s", ({ askAndRelease }) => askAndRelease("Deploy?")));
  await until(() => seen.deliveries >= 2, "a second look");
  world.disconnect();
  await until(() => seen.deliveries >= 4, "a look during the outage");
  world.reconnect();
  assert.deepEqual(seen.calls, ["j"]);
  await world.answer("j.s");
  await world.reaches(({ state }) => state === "completed", "next");
  assert.deepEqual(seen.calls, ["j", "j", "next"]);
});

for (const kind of ["a worker's", "a global"]) {
  queueTest(`a waiting child takes little of ${kind} rate limit, and says so`, async (world, t) => {
    const warn = t.mock.method(console, "warn", () => {});
    if (kind === "a global") await world.queue.setGlobalRateLimit(1, 1_000);
    const workerOptions = kind === "a global" ? {} : { limiter: { max: 1, duration: 1_000 } };
    await startFlow(t, world, ({ askAndRelease }) => askAndRelease("Deploy?"), { jobId: "child" }, workerOptions);
    const child = await world.queue.getJob("child");
    for (const look of [1, 2]) {
      await becomes(child, "delayed");
      const { delay, attemptsStarted } = await world.queue.getJob("child");
      assert.ok(attemptsStarted === look && delay > 20_000 && delay <= 30_000, `delivery ${attemptsStarted} is put off by ${delay} ms`);
      if (look === 2) await world.answer();
      await child.promote();
    }
    await world.reaches(({ state }) => state === "completed", "next");
    assert.equal(warn.mock.calls.filter((call) => /rate limit/.test(call.arguments[0])).length, 1);
  });
}

queueTest("the parent of a cancelled job neither runs nor stays queued", async (world, t) => {
  const seen = await startFlow(t, world, ({ askAndRelease }) => askAndRelease("Deploy?"), { attempts: 5, backoff: hour });
  await world.reaches(({ state, queued }) => state === "waiting" && queued);
  await world.cancel();
  assert.match((await world.reaches(({ state }) => state === "failed", "next")).error, /dropped/);
  assert.deepEqual(seen.calls, ["j"]);
});

queueTest("the failure hook ends the parent's run, and leaves the child's own error", async (world, t) => {
  await startFlow(t, world, boom, { attempts: 2 });
  await world.reaches(({ state }) => state === "failed", "next");
  await world.has({ state: "failed", error: "boom", retries: 1 });
});

queueTest("the caller's deadline uses up the attempts", async ({ c, job, add, has }, t) => {
  const processor = (task, token) => job(untilStopped, { signal: AbortSignal.timeout(100), queue: bullmq(task, token) });
  const worker = new Worker(c, processor, { connection: redis.connection });
  t.after(() => worker.close(true));
  await becomes(await add({ attempts: 2 }), "failed");
  await has({ state: "failed", retries: 1 });
});

queueTest("a log of 5 MB keeps its beginning and its end", async ({ add, serve, has }) => {
  serve((job) => {
    for (let line = 1; line <= 5_000; line++) job.log(`${line} ${"x".repeat(1_000)}`);
  });
  await becomes(await add(), "completed");
  assert.match((await has({ state: "completed" })).parts.log, /^1 x.*\n\[… \d+ bytes of output omitted\]\n\d+ x.*\n5000 x+\n$/s);
});

queueTest("a job completes while the server is down, and is reported afterwards", async ({ add, serve, has, reaches }) => {
  serve(async (job) => {
    job.log("before");
    await server.kill();
    job.log("after");
  });
  await becomes(await add(), "completed");
  await server.launch();
  await reaches(({ state }) => state === "completed");
  await has({ parts: { log: "before\nafter\n" } });
}, { retryMillis: 200 });
