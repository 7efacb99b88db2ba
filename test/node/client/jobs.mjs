// A job from its queue to its deletion, against the real server: `@statuswire/client/server` as the
// application and its workers, and `@statuswire/client/runs` as the viewers.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { runsOf } from "../../../client/dist/runs.js";
import { createPublisher } from "../../../client/dist/server.js";
import { runOf } from "../../../client/dist/stores/runs.js";
import { Site } from "../../../client/dist/stores/site.js";
import { TimelineStore } from "../../../client/dist/stores/timeline.js";
import { MAY_HANG, until } from "../until.mjs";
import { Server } from "./statuswire.mjs";

const reaches = (get, holds) => until(() => holds(get()), () => `${holds}; it is ${JSON.stringify(get()).slice(0, 1_000)}`);
const idsOf = ({ runs }) => runs.map(({ id }) => id).join();

describe("jobs", { concurrency: true }, () => {
  let server;
  let service;
  let publisher;
  let manager;
  before(async () => {
    server = await Server.start();
    service = { url: server.http, token: await readFile(join(server.data, "keys", "service.token"), "utf8") };
    publisher = createPublisher(service);
    manager = createPublisher({ url: server.http, token: await server.run("key", "create", "manager", "--role", "service", "--bearer", "--manage-conversations") });
  });
  after(() => server.close());

  let count = 0;
  async function begin(t) {
    const c = `jobs-${++count}`;
    await server.conversations.create(c, "alice", "--member", "bob");
    const [client, bob] = await Promise.all(["alice", "bob"].map(async (user) => server.connect(t, { token: await server.sign(user, 3_600), timeoutMillis: 60_000 })));
    const mount = (store) => {
      t.after(store.subscribe(() => {}));
      return store.get;
    };
    const held = async (starting) => {
      const run = await starting;
      t.after(() => run.release());
      return run;
    };
    return { c, client, mount, held, site: new Site({ client }), alice: runsOf(client, c), bob: runsOf(bob, c) };
  }

  test("an import is queued, approved, committed and deleted", MAY_HANG, async (t) => {
    const { c, client, site, mount, held, alice, bob } = await begin(t);
    assert.equal((await publisher.queueRun(c, { id: "job", title: "Import", controllers: ["alice"] })).queued, true);
    await publisher.queueRun(c, { id: "rows", parent: "job" });
    await assert.rejects(publisher.queueRun(c, { parent: "rows" }), { code: "bad_parent" });
    const [job, timeline, list] = [mount(runOf(site, c, "job")), mount(new TimelineStore(site, c)), alice.watch()];
    await reaches(job, ({ run, state }) => state === "live" && run.queued && run.children.queued === 1);
    for (const [filter, ids] of [[{ queued: true }, "rows,job"], [{ parent: "job" }, "rows"], [{ steps: false }, "job"]]) {
      assert.deepEqual([idsOf(await alice.list(filter)), idsOf(await publisher.listRuns(c, filter))], [ids, ids]);
    }

    const first = await held(publisher.startRun(c, { id: "rows", attempt: "next" }));
    first.part("log").write("secret rows");
    const approval = ["Import?", { id: "q", approvers: ["bob"] }];
    await first.askWithoutWaiting(...approval);
    await first.release();
    await reaches(job, ({ run }) => run.children.waiting === 1);
    const [forAlice, forBob] = [await alice.get("rows"), await bob.get("rows")];
    assert.deepEqual([forAlice.queued, forAlice.canControl, forAlice.questions.q.canAnswer, forBob.canControl, forBob.questions.q.canAnswer], [true, true, false, false, true]);
    const feed = await client.latest();
    await reaches(() => feed.summaries.get(c), ({ runs }) => runs[0]?.waitingStep === "rows");
    assert.deepEqual(feed.summaries.get(c).runs, [{ id: "job", state: "waiting", title: "Import", canControl: true, queued: true, waitingStep: "rows", canAnswer: false }]);
    await assert.rejects(alice.answer("rows", "q", "yes"), { code: "not_approver" });
    await bob.answer("rows", "q", "yes");

    const second = await held(publisher.startRun(c, { id: "rows", attempt: "next", resume: true }));
    assert.deepEqual([second.attempt, await second.ask(...approval)], [2, { user: "bob", value: "yes" }]);
    await second.pointOfNoReturn();
    await assert.rejects(alice.cancel("rows"), { code: "run_not_cancelable" });
    assert.deepEqual([await second.end(), await publisher.endRun(c, "job", { result: 7 }), await publisher.endRun(c, "job", { error: "late" })], ["completed", "completed", "completed"]);
    await reaches(job, ({ run, state }) => state === "ended" && run.result === 7 && run.children.completed === 1);
    await reaches(timeline, ({ statuses }) => statuses.some(({ text }) => text === "secret rows"));

    await assert.rejects(publisher.deleteRun(c, "job"), { retryable: false });
    for (let i = 0; i < 2; i++) await manager.deleteRun(c, "job");
    await reaches(job, ({ run, reason }) => run === undefined && reason.code === "run_not_found");
    await reaches(timeline, ({ statuses }) => statuses.map(({ text }) => text).join() === "Run deleted,Run deleted");
    await reaches(() => list.current, ({ runs }) => runs.length === 0);
    await assert.rejects(publisher.getRun(c, "rows"), { code: "run_not_found" });
  });

  test("a cancel stops the steps before they commit, and keeps their errors", MAY_HANG, async (t) => {
    const { c, held, alice } = await begin(t);
    const job = await held(publisher.startRun(c, { id: "job" }));
    const [stopped, finished] = [await held(job.step({ id: "stopped" })), await held(job.step({ id: "finished" }))];
    await alice.cancel("job");
    await assert.rejects(stopped.pointOfNoReturn(), { name: "AbortError" });
    await until(() => job.signal.aborted, "the cancel");
    assert.deepEqual([await stopped.end({ error: new Error("the rollback failed") }), await finished.end()], ["cancelled", "completed"]);
    assert.equal((await alice.get("stopped")).error, "An error occurred.");
    assert.equal((await publisher.getRun(job.conversation, "stopped")).error, "the rollback failed");
    assert.equal((await held(job.step({ attempt: 1 }))).alreadyEnded, "cancelled");
    assert.equal(await job.end(), "cancelled");
  });

  test("work that learns of a cancel before its long poll does is cancelled", MAY_HANG, async (t) => {
    const { c, held, alice } = await begin(t);
    const stalled = (url, init) => (url.includes("wait=") ? once(init.signal, "abort").then(() => Promise.reject(new Error("aborted"))) : fetch(url, init));
    const slow = createPublisher({ ...service, fetch: stalled });
    for (const outcome of [undefined, { error: "stopped" }]) {
      const run = await held(slow.startRun(c, { timeout: "1h" }));
      await alice.cancel(run.id);
      assert.equal((await run.get()).cancelRequested, true);
      assert.deepEqual([run.signal.aborted, await run.end(outcome)], [true, "cancelled"]);
    }
    const finished = await held(slow.startRun(c, { timeout: "1h" }));
    await alice.cancel(finished.id);
    assert.equal(await finished.end(), "completed");
  });

  test("an end is no error after the server has ended the run for a cancel", MAY_HANG, async (t) => {
    const { c, held, alice } = await begin(t);
    const leaves = { released: (run) => run.release(), failed: ({ id }) => publisher.endRun(c, id, { error: "lost", attempt: 1 }) };
    for (const [how, leave] of Object.entries(leaves)) {
      for (const outcome of [{}, { state: "completed" }, { state: "cancelled" }, { error: "late" }]) {
        const run = await held(publisher.startRun(c, { attempt: 1 }));
        await leave(run);
        await alice.cancel(run.id);
        // A worker that has seen the failure reports that.
        assert.match(await run.end(outcome), how === "failed" ? /^(cancelled|failed)$/ : /^cancelled$/);
        const later = [await publisher.startRun(c, { id: run.id }), await publisher.startRun(c, { id: run.id, attempt: 2 })];
        const ends = await Promise.all([...later.map((one) => one.end(outcome)), publisher.endRun(c, run.id, outcome), publisher.endRun(c, run.id, { ...outcome, attempt: 1 })]);
        assert.deepEqual(ends, Array(4).fill("cancelled"), how);
      }
    }
  });

  test("a question that nobody waits for takes no answer", MAY_HANG, async (t) => {
    const { c, held, alice } = await begin(t);
    const run = await held(publisher.startRun(c, { id: "r", attempt: 2 }));
    const live = alice.follow("r");
    const leaving = new AbortController();
    const asked = [
      assert.rejects(run.ask("Go?", { id: "aborted", needsWorker: true, signal: leaving.signal }), { name: "AbortError" }),
      assert.rejects(run.ask("Go?", { id: "withdrawn" }), { code: "question_closed" }),
    ];
    await reaches(() => live.current, (view) => view.run?.questions.aborted?.needsWorker && view.run.questions.withdrawn);
    leaving.abort();
    await Promise.all([run.withdraw("withdrawn"), ...asked]);
    for (const id of ["aborted", "withdrawn"]) await assert.rejects(alice.answer("r", id, "yes"), { code: "question_closed" });
    await reaches(() => live.current, (view) => view.run.state === "running");
    assert.equal(await run.end(), "completed");
  });
});
