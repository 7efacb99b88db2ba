// Viewers of queued runs, steps, approvers and deleted runs, against the server in memory.
// test/node/client/jobs.mjs has them against the real one.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { type Client, createClient } from "../src/mod.ts";
import { runsOf } from "../src/runs.ts";
import { latestOf } from "../src/stores/latest.ts";
import { runOf } from "../src/stores/runs.ts";
import { Site } from "../src/stores/site.ts";
import type { Store } from "../src/stores/store.ts";
import { TimelineStore } from "../src/stores/timeline.ts";
import { createTestServer } from "../src/testing.ts";
import { until } from "./until.ts";

const mayHang = { timeout: 120_000 };

/** `requests` has Alice's requests about runs. */
function begin(t: TestContext) {
  const server = createTestServer();
  server.createConversation("c", ["alice", "bob"]);
  const [client, bob] = ["alice", "bob"].map((user) => createClient(server.optionsFor(user))) as [Client, Client];
  t.after(() => Promise.all([client.close(), bob.close()]));
  const requests: { op: string; run?: string; parts?: false }[] = [];
  const send = client.request.bind(client);
  client.request = (subject, payload, signal) => {
    if (subject.endsWith(".run")) requests.push(JSON.parse(payload));
    return send(subject, payload, signal);
  };
  const mount = <T>(store: Store<T>): (() => T) => {
    t.after(store.subscribe(() => {}));
    return store.get;
  };
  return { server, client, bob, requests, mount, runs: runsOf(client, "c"), site: new Site({ client }) };
}

const idsOf = ({ runs }: { runs: readonly { id: string }[] }): string => runs.map(({ id }) => id).join();

test("a follower and a list see a run enter and leave the queue", mayHang, async (t) => {
  const { server, runs } = begin(t);
  server.queueRun("c", "r");
  const [live, queue] = [runs.follow("r"), runs.watch({ queued: true })];
  const shows = (queued: true | undefined): Promise<void> =>
    until(
      () =>
        live.current.state === "live" &&
        live.current.run?.queued === queued &&
        idsOf(queue.current) === (queued ? "r" : ""),
    );
  await shows(true);
  assert.equal((await runs.get("r")).takenAt, undefined);
  const worker = server.startRun("c", "r", { attempt: "next" });
  await shows(undefined);
  assert.ok(live.current.run?.takenAt instanceof Date);
  worker.release();
  await shows(true);
  await runs.cancel("r");
  assert.equal(await live.closed, undefined);
  assert.deepEqual([live.current.run?.state, live.current.run], ["cancelled", await runs.get("r")]);
  await until(() => idsOf(queue.current) === "");
});

test("a retry keeps its cause, and a wait is no failure", mayHang, async (t) => {
  const { server, runs } = begin(t);
  server.startRun("c", "r", { job: true }).release();
  server.startRun("c", "r", { job: true }).end("failed", { error: "busy" });
  server.startRun("c", "r", { job: true }).end("completed");
  const { failedAttempts = [] } = await runs.get("r");
  assert.deepEqual(
    failedAttempts.map(({ number, error, at }) => [number, error, +at > 0]),
    [[1, "busy", true]],
  );
});

test("only a delta takes a released run that the application queued", mayHang, async (t) => {
  const { server, runs } = begin(t);
  server.queueRun("c", "r");
  const worker = server.startRun("c", "r", { attempt: "next" });
  worker.release();
  worker.publish("info", "Number 3 in the queue");
  assert.equal((await runs.get("r")).queued, true);
  worker.append("log", "more");
  assert.equal((await runs.get("r")).queued, undefined);
});

test("a parent's end does not wait for the history of its steps, unless onStatus needs it", mayHang, async (t) => {
  const { server, runs, requests } = begin(t);
  const parent = server.startRun("c", "job");
  const events: unknown[] = [];
  const followers = [
    runs.follow("job"),
    runs.follow("job", { onStatus: ({ metadata }) => events.push(metadata.run_event) }),
  ];
  await until(() => followers.every(({ current }) => current.state === "live"));
  for (let i = 0; i < 100; i++) parent.step(`s${i}`).end("completed");
  requests.length = 0;
  parent.end("completed");
  await Promise.all(followers.map(({ closed }) => closed));
  assert.deepEqual(
    followers.map(({ current: { run } }) => [run?.state, run?.children?.completed]),
    [
      ["completed", 100],
      ["completed", 100],
    ],
  );
  assert.deepEqual([events, requests.filter(({ parts }) => parts !== false).length], [["ended"], 1]);
});

test("1,000 steps keep their parent's counts current with few requests", mayHang, async (t) => {
  const { server, runs, requests } = begin(t);
  const parent = server.startRun("c", "job");
  const [live, jobs, steps] = [
    runs.follow("job"),
    runs.watch({ steps: false }),
    runs.watch({ parent: "job", states: ["running"] }),
  ];
  await until(() => [live, jobs, steps].every(({ current }) => current.state === "live"));
  requests.length = 0;
  const started = performance.now();
  for (let i = 1; i < 1_000; i++) {
    parent.step(`s${i}`).end("completed");
    await settle();
  }
  const last = parent.step("last");
  const counts = { queued: 0, running: 1, waiting: 0, completed: 999, failed: 0, cancelled: 0, timedOut: 0 };
  await until(
    () =>
      [live.current.run, jobs.current.runs[0]].every(
        (run) => run?.children?.running === 1 && run.children.completed === 999,
      ) && idsOf(steps.current) === "last",
  );
  assert.deepEqual(
    [live.current.run?.children, idsOf(jobs.current), steps.current.runs[0]?.parent],
    [counts, "job", "job"],
  );
  const rounds = (performance.now() - started) / 500 + 2;
  // One for each parent, and up to ten for the steps.
  assert.ok(requests.length <= 12 * rounds, `${requests.length} requests in ${rounds} rounds`);
  assert.deepEqual(
    requests.filter(({ op, parts }) => op === "get" && parts !== false),
    [],
  );

  last.end("completed");
  parent.end("completed");
  await live.closed;
  assert.deepEqual(live.current.run?.children, { ...counts, running: 0, completed: 1_000 });
});

test("a mounted store counts the steps that end after their parent", mayHang, async (t) => {
  const { server, site, mount } = begin(t);
  const step = server.startRun("c", "job").step("s");
  server.endRun("c", "job", "cancelled");
  const view = mount(runOf(site, "c", "job"));
  await until(() => view().run?.children?.running === 1);
  step.end("cancelled");
  await until(() => view().run?.children?.cancelled === 1);
  assert.deepEqual([view().state, view().reason], ["ended", undefined]);
});

test("questions and the feed say who may answer", mayHang, async (t) => {
  const { server, runs, client, bob } = begin(t);
  server.queueRun("c", "job", { controllers: ["alice"] });
  const step = server.startRun("c", "s", { parent: "job" });
  const views = [runs.follow("s"), runsOf(bob, "c").follow("s")];
  await until(() => views.every(({ current }) => current.state === "live"));
  step.ask("plain", "Go on?");
  await until(() => views.every(({ current }) => current.run?.questions.plain !== undefined));
  step.ask("q", "Import?", undefined, { approvers: ["bob"] });
  await until(() => views.every(({ current }) => current.run?.questions.q !== undefined));
  const rights = views.map(({ current: { run } }) => [
    run?.canControl,
    run?.questions.plain?.canAnswer,
    run?.questions.q?.canAnswer,
    run?.questions.q?.approvers,
  ]);
  assert.deepEqual(rights, [
    [true, true, false, ["bob"]],
    [false, false, true, ["bob"]],
  ]);
  assert.deepEqual((await client.latest()).summaries.get("c")?.runs, [
    { id: "job", state: "waiting", title: "", canControl: true, queued: true, waitingStep: "s", canAnswer: false },
  ]);
  await assert.rejects(runs.answer("s", "q", "yes"), { code: "not_approver" });

  step.withdraw("q");
  step.pointOfNoReturn();
  await until(() =>
    views.every(
      ({ current: { run } }) => run?.questions.q?.state === "closed" && run.noReturnAttempt === 1 && !run.cancelable,
    ),
  );
});

test("a cancel between two attempts reaches a follower that waits for the retry", mayHang, async (t) => {
  const { server, runs, bob } = begin(t);
  server.startRun("c", "r", { attempt: 1 }).end("failed", { error: "timeout" });
  const live = runs.follow("r");
  await live.closed;
  await runsOf(bob, "c").cancel("r");
  await until(() => live.current.run?.state === "cancelled");
  assert.deepEqual([live.current.run?.cancelledBy, live.current.run?.error], ["bob", "timeout"]);
});

test("a deleted run leaves lists, timelines and last statuses", mayHang, async (t) => {
  const { server, runs, site, mount } = begin(t);
  server.publish("c", "tool", "kept");
  const job = server.startRun("c", "job");
  const step = job.step("s");
  step.append("answer", "secret");
  job.publish("progress", "secret", { metadata: { step: 1, total_steps: 2 } });
  job.end("completed");
  assert.throws(() => server.deleteRun("c", "job"), { code: "run_open" });
  step.end("completed");
  const [list, latest, paused] = [runs.watch(), mount(latestOf(site, "c")), new TimelineStore(site, "c")];
  const timelines = [mount(new TimelineStore(site, "c")), mount(paused)];
  await until(
    () =>
      list.current.runs.length === 2 &&
      latest().progress !== undefined &&
      timelines.every((view) => view().statuses.length === 7),
  );
  paused.set({ paused: true });

  server.deleteRun("c", "job");
  await until(() => list.current.runs.length === 0 && timelines[1]?.().unseen === 2);
  assert.deepEqual(
    timelines.map((view) => view().statuses.map(({ text }) => text)),
    [["kept", "Run deleted", "Run deleted"], ["kept"]],
  );
  assert.deepEqual([Object.keys(latest().latest).toSorted(), latest().progress], [["tool", "workflow"], undefined]);
});

test("a list shows a new run that has the id of a deleted one", mayHang, async (t) => {
  const { server, runs } = begin(t);
  server.startRun("c", "r").end("completed");
  const list = runs.watch();
  await until(() => list.current.runs.length === 1);
  server.deleteRun("c", "r");
  server.startRun("c", "r", { title: "New" });
  await until(() => list.current.runs[0]?.title === "New");
  assert.equal(list.current.runs.length, 1);
});

for (const isOffline of [false, true]) {
  test(
    `a mounted store drops an ended run that is deleted${isOffline ? " during an outage" : ""}, without presence or requests for others`,
    mayHang,
    async (t) => {
      const { server, client, bob, site, mount, requests } = begin(t);
      server.createConversation("other", ["alice"]);
      server.startRun("other", "kept").end("completed");
      server.startRun("other", "later").end("completed");
      server.startRun("c", "done").end("completed");
      server.startRun("c", "failed").end("failed");
      const kept = mount(runOf(site, "other", "kept"));
      const views = ["done", "failed"].map((id) => mount(runOf(site, "c", id)));
      await until(() => [kept, ...views].every((view) => view().state === "ended"));
      while (!JSON.stringify(await client.subscriptions()).includes("latest")) await settle();
      assert.deepEqual(
        (await bob.conversation("c").presence()).members.filter(({ user }) => user === "alice"),
        [],
      );

      if (isOffline) server.stop();
      for (const id of ["done", "failed"]) server.deleteRun("c", id);
      server.publish("c", "workflow", "something newer");
      server.start();
      await until(() => views.every((view) => view().run === undefined));
      assert.deepEqual(
        views.map((view) => [view().state, view().reason?.code]),
        [
          ["ended", "run_not_found"],
          ["ended", "run_not_found"],
        ],
      );
      assert.deepEqual([kept().run?.state, requests.filter(({ run }) => run === "kept").length], ["completed", 1]);
    },
  );
}

test("an ended run that is missing without a deletion stays in its store", mayHang, async (t) => {
  const { server, client, site, mount, requests } = begin(t);
  server.startRun("c", "r").end("failed");
  const view = mount(runOf(site, "c", "r"));
  await until(() => view().state === "ended");
  server.reset();
  server.publish("c", "workflow", "after the reset");
  await until(() => requests.filter(({ parts }) => parts !== false).length >= 2);
  for (let i = 0; i < 10; i++) await client.subscriptions(); // round trips, after which the follower has its replies
  assert.deepEqual([view().run?.state, view().reason], ["failed", undefined]);
  assert.ok(requests.length <= 7, `${requests.length} requests`);
});
