// Viewers of runs that are restarted or replace their text. attempts.mjs has the workers' side.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { runsOf } from "../../../client/dist/runs.js";
import { runOf } from "../../../client/dist/stores/runs.js";
import { MAY_HANG } from "../until.mjs";
import { consumer, eventually, viewersOn } from "./viewer-fixture.mjs";

const begin = viewersOn();

describe("restarts", { concurrency: true }, () => {
  const endings = {
    failed: (worker) => worker.end("failed"),
    timed_out: (worker) => worker.timeOut(),
  };
  for (const [state, end] of Object.entries(endings)) {
    test(`a run that ended as ${state} is followed into its next attempt`, MAY_HANG, async (t) => {
      const { c, service, client, runs, site, mount, tap } = await begin(t);
      const first = await service.start("r");
      await first.append("answer", "The capital of");
      const heard = consumer();
      const states = [];
      const early = runs.follow("r", { ...heard, onChange: (view) => states.push(view.state) });
      await eventually(() => early.current.state === "live");
      await end(first);
      assert.deepEqual([await early.closed, early.current.run.state], [undefined, state]);
      const [late, store, open] = [runs.follow("r"), mount(runOf(site, c, "r")), runs.watch({ states: ["running"] })];
      await eventually(() => late.current.state === "ended" && store().state === "ended" && open.current.state === "live");
      const reconnected = new Promise((resolve) => client.on(({ type }) => type === "connected" && resolve()));
      tap.cut();
      await reconnected;
      await eventually(() => open.current.state === "live");
      assert.equal(states.filter((one) => one === "ended").length, 1, "a reconnect does not report the end again");

      await (await service.start("r", { attempt: 2, timeout: "1h" })).append("answer", "It is Paris.");
      await eventually(() => [early.current, late.current, store()].every((view) => view.run?.parts.answer === "It is Paris." && view.state === "live"));
      await eventually(() => open.current.runs[0]?.attempt === 2);
      assert.deepEqual([heard.history, early.current.run.endedAt], [["The capital of", "It is Paris."], undefined]);
    });
  }

  for (const [slow, shown] of [["workflow", "new"], ["engine", ""]]) {
    test(`text is not mixed when the category ${slow} is late`, MAY_HANG, async (t) => {
      const { service, runs, tap } = await begin(t);
      const first = await service.start("r");
      await first.append("answer", "old");
      const heard = consumer();
      const live = runs.follow("r", heard);
      await eventually(() => live.current.state === "live");
      const release = tap.hold(slow);
      if (slow === "engine") await first.append("answer", " and late");
      await first.end("failed");
      const second = await service.start("r", { attempt: 2 });
      if (shown !== "") await second.append("answer", shown);
      await eventually(() => live.current.run?.attempt === 2);
      await release();
      await second.append("answer", "!");
      await second.end("completed");
      await eventually(() => live.current.run?.state === "completed");
      assert.deepEqual([heard.parts, live.current.run.parts], [{ answer: `${shown}!` }, { answer: `${shown}!` }]);
      for (const text of heard.history) assert.match(text, /^(old( and late)?|(new)?!?)$/);
    });
  }

  for (const id of ["restarted", "replaced"]) {
    test(`without onReset, onText continues while text only grows, and ends with an error when it is ${id}`, MAY_HANG, async (t) => {
      const { service, runs } = await begin(t);
      await (await service.start(id, { replace: true })).append("a", "one");
      const { parts, onText } = consumer();
      const live = runs.follow(id, { onText });
      await eventually(() => live.current.state === "live");
      const resumed = await service.start(id, { attempt: 2, resume: true });
      await eventually(() => live.current.run?.attempt === 2);
      await resumed.replace("a", "one two");
      await eventually(() => parts.a === "one two");
      if (id === "replaced") await resumed.replace("a", "something longer");
      else await (await service.start(id, { attempt: 3 })).append("a", "something longer");
      assert.equal((await live.closed)?.code, "text_replaced");
      live.current.retry();
      await eventually(() => live.current.state === "ended");
      assert.deepEqual([parts, live.current.reason?.code], [{ a: "one two" }, "text_replaced"]);
    });
  }

  test("an answer counts only for the attempt that the user saw", MAY_HANG, async (t) => {
    const { c, service, runs, client } = await begin(t);
    const question = "functions.deploy:0";
    await (await service.start("42")).ask(question, "Deploy to staging?");
    const live = runs.follow(42);
    const other = runsOf(client, c);
    await other.get(42);
    await eventually(() => live.current.state === "live");
    const old = live.current;
    const second = await service.start("42", { attempt: "next" });
    await second.ask(question, "Deploy to production?");
    await eventually(() => live.current.run?.questions[question]?.attempt === 2);
    await assert.rejects(old.answer(question, "yes"), { code: "question_closed" });
    await assert.rejects(other.answer(42, question, "yes"), { code: "question_closed" });
    await assert.rejects(runs.answer(42, question, "yes", { attempt: 1 }), { code: "question_closed" });
    await live.current.answer(question, "no");
    assert.equal((await second.get()).questions[question].answer.value, "no");
  });

  test("followers of failed runs that nobody stops do not pile up", MAY_HANG, async (t) => {
    const { newConversation, client } = await begin(t);
    const conversations = await Promise.all(Array.from({ length: 13 }, () => newConversation()));
    const leaving = new AbortController();
    const all = [];
    for (const { c, service } of conversations) {
      await service.startAndEnd("r", "failed");
      const live = runsOf(client, c).follow("r", all.length === 0 ? { signal: leaving.signal } : {});
      all.push(live);
      await live.closed;
    }
    for (const { service } of conversations) await service.start("r", { attempt: 2 });
    const kept = [all[0], ...all.slice(3)];
    await eventually(() => kept.every(({ current }) => current.run?.attempt === 2));
    leaving.abort();
    assert.deepEqual(all.slice(0, 3).map(({ current }) => [current.state, current.run?.attempt]), [["ended", 2], ["ended", 1], ["ended", 1]]);
  });

  test("the first claim's settings apply, also for a delta that overtakes their event", MAY_HANG, async (t) => {
    const { service, runs, tap } = await begin(t);
    await (await service.start("r", { title: "Queued" })).append("a", "old");
    const heard = consumer();
    const live = runs.follow("r", heard);
    await eventually(() => live.current.state === "live");
    tap.hold("workflow");
    await (await service.start("r", { attempt: 1, controllers: ["bob"], replace: true })).replace("a", "new");
    await service.start("r", { title: "Late", controllers: ["alice", "bob"] });
    await eventually(() => heard.history.length === 2);
    assert.deepEqual([heard.history, live.current.run.title, live.current.run.canControl], [["old", "new"], "Queued", false]);
  });

  test("a list selects runs by their label", MAY_HANG, async (t) => {
    const { service, runs } = await begin(t);
    const list = runs.watch({ exclusive: "chat" });
    await eventually(() => list.current.state === "live");
    await service.start("job");
    await service.startAndEnd("turn/1", "completed", { exclusive: "chat" });
    await eventually(() => list.current.runs[0]?.state === "completed");
    assert.deepEqual(list.current.runs.map(({ id, exclusive }) => [id, exclusive]), [["turn/1", "chat"]]);
    assert.deepEqual((await runs.list({ exclusive: "chat" })).runs, list.current.runs);
  });
});
