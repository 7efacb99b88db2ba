// Viewers of queued runs, steps, approvers and deleted runs. jobs.mjs has the workers' side.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { runsOf } from "../../../client/dist/runs.js";
import { latestOf } from "../../../client/dist/stores/latest.js";
import { runOf } from "../../../client/dist/stores/runs.js";
import { shownRunsOf } from "../../../client/dist/stores/shown-runs.js";
import { TimelineStore } from "../../../client/dist/stores/timeline.js";
import { MAY_HANG } from "../until.mjs";
import { eventually, idsOf, viewersOn } from "./viewer-fixture.mjs";

const begin = viewersOn();

describe("jobs", { concurrency: true }, () => {
  test("a follower and a list see a run enter and leave the queue", MAY_HANG, async (t) => {
    const { service, runs } = await begin(t);
    await service.queue("r");
    const [live, queue] = [runs.follow("r"), runs.watch({ queued: true })];
    const shows = (queued) => eventually(() => live.current.state === "live" && live.current.run?.queued === queued && idsOf(queue.current) === (queued ? "r" : ""));
    await shows(true);
    assert.equal((await runs.get("r")).takenAt, undefined);
    const worker = await service.start("r", { attempt: "next" });
    await shows(undefined);
    assert.ok(live.current.run.takenAt instanceof Date);
    await worker.release();
    await shows(true);
    await runs.cancel("r");
    assert.equal(await live.closed, undefined);
    assert.deepEqual([live.current.run.state, live.current.run], ["cancelled", await runs.get("r")]);
    await eventually(() => idsOf(queue.current) === "");
  });

  test("a retry keeps its cause, and a wait is no failure", MAY_HANG, async (t) => {
    const { service, runs } = await begin(t);
    const deliver = () => service.start("r", { job: true, attempt: "next" });
    await (await deliver()).release();
    await (await deliver()).end("failed", { error: "busy" });
    await (await deliver()).end("completed");
    const { failedAttempts } = await runs.get("r");
    assert.deepEqual(failedAttempts.map(({ number, error, at }) => [number, error, +at > 0]), [[1, "busy", true]]);
  });

  test("a cancel between two attempts reaches a follower that waits for the retry", MAY_HANG, async (t) => {
    const { c, service, runs, connect } = await begin(t);
    await (await service.start("r", { attempt: 1 })).end("failed", { error: "timeout" });
    const live = runs.follow("r");
    await live.closed;
    await runsOf(await connect("bob"), c).cancel("r");
    await eventually(() => live.current.run?.state === "cancelled");
    assert.deepEqual([live.current.run.cancelledBy, live.current.run.error], ["bob", "timeout"]);
  });

  test("questions and the feed say who may answer", MAY_HANG, async (t) => {
    const { c, service, runs, client, connect } = await begin(t);
    await service.queue("job", { controllers: ["alice"] });
    const step = await service.start("s", { parent: "job" });
    const views = [runs.follow("s"), runsOf(await connect("bob"), c).follow("s")];
    await eventually(() => views.every(({ current }) => current.state === "live"));
    await step.ask("plain", "Go on?");
    await eventually(() => views.every(({ current }) => current.run?.questions.plain !== undefined));
    await step.ask("q", "Import?", { approvers: ["bob"] });
    await eventually(() => views.every(({ current }) => current.run?.questions.q !== undefined));
    const rights = views.map(({ current: { run } }) => [run.canControl, run.questions.plain.canAnswer, run.questions.q.canAnswer, run.questions.q.approvers]);
    assert.deepEqual(rights, [[true, true, false, ["bob"]], [false, false, true, ["bob"]]]);
    const feed = await client.latest();
    await eventually(() => feed.summaries.get(c).runs[0]?.canAnswer !== undefined);
    assert.deepEqual(feed.summaries.get(c).runs, [{ id: "job", state: "waiting", title: "", canControl: true, queued: true, waitingStep: "s", canAnswer: false }]);
    await assert.rejects(runs.answer("s", "q", "yes"), { code: "not_approver" });

    await step.withdraw("q");
    await step.pointOfNoReturn();
    await eventually(() => views.every(({ current: { run } }) => run.questions.q.state === "closed" && run.noReturnAttempt === 1 && !run.cancelable));
  });
});

describe("steps", { concurrency: true }, () => {
  test("a parent's end does not wait for the history of its steps, unless onStatus needs it", MAY_HANG, async (t) => {
    const { service, runs, requests, tap } = await begin(t);
    const parent = await service.start("job");
    const events = [];
    const followers = [runs.follow("job"), runs.follow("job", { onStatus: ({ metadata }) => events.push(metadata.run_event) })];
    await eventually(() => followers.every(({ current }) => current.state === "live"));
    const release = tap.hold("workflow");
    await Promise.all(Array.from({ length: 100 }, (_, i) => service.startAndEnd(`s${i}`, "completed", { parent: "job" })));
    await parent.end("completed");
    requests.length = 0;
    await release();
    await Promise.all(followers.map(({ closed }) => closed));
    assert.deepEqual(followers.map(({ current: { run } }) => [run.state, run.children.completed]), [["completed", 100], ["completed", 100]]);
    assert.deepEqual([events, requests.filter(({ parts }) => parts !== false).length], [["ended"], 1]);
  });

  test("1,000 steps keep their parent's counts current with few requests", MAY_HANG, async (t) => {
    const { service, runs, requests } = await begin(t);
    const parent = await service.start("job");
    const [live, jobs, steps] = [runs.follow("job"), runs.watch({ steps: false }), runs.watch({ parent: "job", states: ["running"] })];
    await eventually(() => [live, jobs, steps].every(({ current }) => current.state === "live"));
    requests.length = 0;
    const started = performance.now();
    for (let first = 0; first < 999; first += 9) {
      await Promise.all(Array.from({ length: 9 }, (_, i) => service.startAndEnd(`s${first + i}`, "completed", { parent: "job" })));
    }
    const last = await service.start("last", { parent: "job" });
    const counts = { queued: 0, running: 1, waiting: 0, completed: 999, failed: 0, cancelled: 0, timedOut: 0 };
    await eventually(() => [live.current.run, jobs.current.runs[0]].every((run) => run?.children?.running === 1 && run.children.completed === 999) && idsOf(steps.current) === "last");
    assert.deepEqual([live.current.run.children, idsOf(jobs.current), steps.current.runs[0].parent], [counts, "job", "job"]);
    const rounds = (performance.now() - started) / 500 + 2;
    // One for each parent, and up to ten for the steps.
    assert.ok(requests.length <= 12 * rounds, `${requests.length} requests in ${rounds} rounds`);
    assert.deepEqual(requests.filter(({ op, parts }) => op === "get" && parts !== false), []);

    await last.end("completed");
    await parent.end("completed");
    await live.closed;
    assert.deepEqual(live.current.run.children, { ...counts, running: 0, completed: 1_000 });
  });

  test("useRuns lists a step only if steps are asked for, or while it waits in a list of waiting runs", MAY_HANG, async (t) => {
    const { c, service, site, mount } = await begin(t);
    const filters = [{ limit: 1 }, { states: ["waiting"] }, { states: ["running", "waiting"] }, { states: ["waiting"], steps: false }, { steps: true }, { parent: "job" }, { exclusive: "deploy" }];
    const views = filters.map((filter) => mount(shownRunsOf(site, c, filter)));
    const show = (wanted) => eventually(() => views.every((view) => view().state === "live") && views.map((view) => idsOf(view())).join(" ") === wanted);
    await service.start("job");
    const step = await service.start("s", { parent: "job", exclusive: "deploy" });
    await show("job  job  s,job s s");
    await step.ask("q", "Go on?");
    await show("job s s,job  s,job s s");
    await step.withdraw("q");
    await show("job  job  s,job s s");
  });

  for (const deltas of [undefined, true, false]) {
    test(`a timeline with deltas: ${deltas} has no hole after a run's deletion, and loads all that is older`, MAY_HANG, async (t) => {
      const { c, service, site, mount, client, deleteRun } = await begin(t);
      await service.publish("error", "first");
      const view = mount(new TimelineStore(site, c, { limit: 4, deltas }));
      await eventually(() => view().state === "live");
      for (const id of ["kept", "gone"]) {
        const run = await service.start(id);
        for (let i = 0; i < (id === "kept" ? 9 : 3); i++) {
          await run.publish("tool", `${id} ${i}`);
          await run.append("answer", `${i}`, "tool");
        }
        await run.end("completed");
      }
      await deleteRun("gone");
      const stored = await Array.fromAsync(client.conversation(c).history({ deltas: deltas !== false }));
      await eventually(() => view().statuses.at(-1)?.sequence === stored.at(-1).sequence);
      const sequencesOf = (statuses, isDelta) => statuses.filter(({ append }) => (append !== undefined) === isDelta).map(({ sequence }) => sequence);
      for (;;) {
        for (const isDelta of [false, true]) {
          const [shown, all] = [sequencesOf(view().statuses, isDelta), sequencesOf(stored, isDelta)];
          assert.deepEqual(shown, all.slice(all.length - shown.length));
        }
        if (!view().hasOlder) break;
        view().loadOlder();
        await eventually(() => !view().isLoadingOlder);
      }
      assert.equal(view().statuses.length, stored.length);
      await deleteRun("kept");
      await eventually(() => view().statuses.filter(({ category }) => category !== "workflow").length === 1);
    });
  }

  test("a mounted store counts the steps that end after their parent", MAY_HANG, async (t) => {
    const { c, service, site, mount } = await begin(t);
    const parent = await service.start("job");
    const step = await service.start("s", { parent: "job" });
    await parent.end("cancelled");
    const view = mount(runOf(site, c, "job"));
    await eventually(() => view().run?.children?.running === 1);
    await step.end("cancelled");
    await eventually(() => view().run?.children?.cancelled === 1);
    assert.deepEqual([view().state, view().reason], ["ended", undefined]);
  });
});

describe("deleted runs", { concurrency: true }, () => {
  test("leave lists, timelines and last statuses", MAY_HANG, async (t) => {
    const { c, service, deleteRun, runs, site, mount } = await begin(t);
    await service.publish("tool", "kept");
    const job = await service.start("job");
    const step = await service.start("s", { parent: "job" });
    await step.append("answer", "secret");
    await job.publish("progress", "secret", { metadata: { step: 1, total_steps: 2 } });
    await job.end("completed");
    await step.end("completed");
    const [list, latest, paused] = [runs.watch(), mount(latestOf(site, c)), new TimelineStore(site, c)];
    const timelines = [mount(new TimelineStore(site, c)), mount(paused)];
    await eventually(() => list.current.runs.length === 2 && latest().progress !== undefined && timelines.every((view) => view().statuses.length === 7));
    paused.set({ paused: true });

    await deleteRun("job");
    await eventually(() => list.current.runs.length === 0 && timelines[1]().unseen === 2);
    assert.deepEqual(timelines.map((view) => view().statuses.map(({ text }) => text)), [["kept", "Run deleted", "Run deleted"], ["kept"]]);
    assert.deepEqual([Object.keys(latest().latest).toSorted(), latest().progress], [["tool", "workflow"], undefined]);
  });

  test("make room in a list for a new run with the same id", MAY_HANG, async (t) => {
    const { service, deleteRun, runs } = await begin(t);
    await service.startAndEnd("r", "completed");
    const list = runs.watch();
    await eventually(() => list.current.runs.length === 1);
    await deleteRun("r");
    await service.start("r", { title: "New" });
    await eventually(() => list.current.runs[0]?.title === "New");
    assert.equal(list.current.runs.length, 1);
  });

  for (const isOffline of [false, true]) {
    test(`leave a mounted store${isOffline ? " after an outage" : ""}, without presence or requests for others`, MAY_HANG, async (t) => {
      const { c, service, deleteRun, newConversation, client, connect, site, mount, requests, tap } = await begin(t);
      const other = await newConversation();
      for (const id of ["kept", "later"]) await other.service.startAndEnd(id, "completed");
      await service.startAndEnd("done", "completed");
      await service.startAndEnd("failed", "failed");
      const kept = mount(runOf(site, other.c, "kept"));
      const views = ["done", "failed"].map((id) => mount(runOf(site, c, id)));
      await eventually(() => [kept, ...views].every((view) => view().state === "ended"));
      await eventually(async () => JSON.stringify(await client.subscriptions()).includes("latest"));
      const { members } = await (await connect("bob")).conversation(c).presence();
      assert.deepEqual(members.filter(({ user }) => user === "alice"), []);

      async function deleteBoth() {
        for (const id of ["done", "failed"]) await deleteRun(id);
        await service.publish("workflow", "something newer");
      }
      await (isOffline ? tap.whileOffline(deleteBoth) : deleteBoth());
      await eventually(() => views.every((view) => view().run === undefined));
      assert.deepEqual(views.map((view) => [view().state, view().reason?.code]), [["ended", "run_not_found"], ["ended", "run_not_found"]]);
      assert.deepEqual([kept().run?.state, requests.filter(({ run }) => run === "kept").length], ["completed", 1]);
    });
  }
});
