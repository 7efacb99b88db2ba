// What a deletion does to a back end, beyond the rows of job_outcomes.json.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { createPublisher, streamChat } from "../../../client/dist/server.js";
import { MAY_HANG, until } from "../until.mjs";
import { jobsOn, untilStopped } from "./job-fixture.mjs";
import { Server } from "./statuswire.mjs";

describe("a deletion", { concurrency: 3 }, () => {
  let server;
  let begin;
  before(async () => (begin = await jobsOn((server = await Server.start()))));
  after(() => server.close());

  test("stops a run and its step", MAY_HANG, async (t) => {
    const { app, c } = await begin(t);
    const run = await app.startRun(c, { id: "j", attempt: 1 });
    const step = await run.step({ cancelable: false });
    const asking = assert.rejects(run.ask("Go?"), { code: "run_deleted" });
    await app.deleteRun(c, "j");
    await asking;
    for (const one of [step, run]) {
      await assert.rejects(untilStopped(one), { name: "AbortError", code: "run_deleted" });
      one.part("answer").write("a");
      await assert.rejects(one.pointOfNoReturn(), { code: "run_deleted" });
      assert.equal(await one.end(), "cancelled");
    }
    assert.equal((await run.step()).alreadyEnded, "cancelled");
    assert.equal((await app.startRun(c, { id: "j", attempt: 2 })).alreadyEnded, "cancelled");
    assert.equal(await (await app.startRun(c, { id: "j" })).end(), "completed");
  });

  test("does not interrupt a run that has committed", MAY_HANG, async (t) => {
    const { app, c } = await begin(t);
    const run = await app.startRun(c, { id: "j" });
    await run.pointOfNoReturn();
    await app.deleteConversation(c);
    for (const one of [await run.step(), run]) {
      one.part("answer").write("a");
      await one.publish({ category: "info", text: "b" });
      await one.pointOfNoReturn();
      assert.deepEqual([one.signal.aborted, await one.end()], [false, "completed"]);
    }
  });

  test("aborts a chat's model call", MAY_HANG, async (t) => {
    const { app, c } = await begin(t);
    const errors = [];
    const { finished } = await streamChat(app, { chatId: c, onError: (error) => errors.push(error) }, async function* (run) {
      yield { type: "start" };
      await app.deleteConversation(c);
      await untilStopped(run);
    });
    await finished;
    assert.deepEqual(errors, []);
  });

  test("stops a job that has gone on after a 404", MAY_HANG, async (t) => {
    const { app, c, service } = await begin(t);
    let isLost = false;
    const lost = () => Response.json({ error: { code: 404, err_code: 20301, description: "lost" } }, { status: 404 });
    const worker = createPublisher({ ...service, fetch: async (url, init) => (isLost ? lost() : fetch(url, init)) });
    const result = await worker.job(c, "j", async (job) => {
      isLost = true;
      await assert.rejects(job.get(), { code: "run_not_found" });
      await app.deleteRun(c, "j");
      assert.equal(job.signal.aborted, false);
      isLost = false;
      await untilStopped(job);
    });
    assert.equal(result, undefined);
  });

  test("keeps a pending status out of the next conversation", MAY_HANG, async (t) => {
    const { c, conversations, service } = await begin(t);
    let tries = 0;
    let isDown = true;
    const publisher = createPublisher({ ...service, fetch: async (url, init) => (tries++, isDown ? new Response("", { status: 502 }) : fetch(url, init)) });
    const status = { category: "info", text: "a" };
    const pending = assert.rejects(publisher.publish(c, status), { code: "unknown_conversation" });
    await until(() => tries > 5, "retries");
    await conversations.delete(c);
    await conversations.create(c, "carol");
    isDown = false;
    await pending;
    await publisher.publish(c, status);
  });
});
