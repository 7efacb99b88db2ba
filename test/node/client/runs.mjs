// `@statuswire/client/runs` against the real server, over a WebSocket and over HTTP.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { WebSocket } from "ws";
import { httpFallback } from "../../../client/dist/http.js";
import { runsOf } from "../../../client/dist/runs.js";
import { accessInToken, needsDirectory } from "../directory.mjs";
import { MAY_HANG, until } from "../until.mjs";
import { startRun } from "../worker.mjs";
import { Proxy } from "./proxy.mjs";
import { Server } from "./statuswire.mjs";

const reaches = (live, holds) => until(() => holds(live.current), () => `${holds}; it is ${JSON.stringify(live.current).slice(0, 1_000)}`, MAY_HANG.timeout);

/** A WebSocket that never opens, as behind a proxy that blocks them. */
class Blocked {
  constructor() {
    setTimeout(() => this.onclose?.({ code: 1006, reason: "" }));
  }

  close() {}
}

describe("runs", { concurrency: true }, () => {
  let server;
  let service;
  before(async () => {
    server = await (accessInToken ? Server.start() : Server.start(undefined, "", "--demo"));
    service = await server.service();
  });
  after(() => server.close());

  for (const [transport, socket] of [["a WebSocket", () => WebSocket], ["HTTP", () => httpFallback({ WebSocket: Blocked, patienceMillis: 60_000 })]]) {
    test(`over ${transport}, a run is listed, followed across a lost connection, answered and cancelled`, MAY_HANG, async (t) => {
      const { user, token } = await server.newUser();
      const c = await server.newConversation(user);
      const proxy = await Proxy.start(t, server.port);
      const runs = runsOf(await server.connect(t, { servers: proxy.ws, token, WebSocket: socket(), timeoutMillis: 60_000 }), c);
      const list = runs.watch({ states: ["running", "waiting"] });
      await reaches(list, ({ state }) => state === "live");

      const worker = await startRun(service, c, "r", { title: "Report", metadata: { model: "small" } });
      let written = "";
      const write = (text) => ((written += text), worker.append("answer", text));
      for (let i = 0; i < 30; i++) await write(`${i} ${"é".repeat(25_000)}`); // more than one NATS reply holds
      await worker.publish("progress", "Half", { metadata: { step: 1, total_steps: 2 } });
      await reaches(list, ({ runs: [run] }) => run?.title === "Report");

      const pieces = [];
      const live = runs.follow("r", { onText: (_, text) => pieces.push(text) });
      await reaches(live, ({ state }) => state === "live");
      assert.ok(pieces.length === 1 && pieces[0] === written, "the stored text arrives in one piece");
      assert.equal(live.current.run.progress.metadata.step, 1);
      for (const text of [" ", "\n", "🙂"]) await write(text);
      proxy.cut();
      await write("while away");
      await worker.ask("q", "Send?", ["yes", "no"]);
      await reaches(live, ({ run, state }) => run.state === "waiting" && state === "live");
      await assert.rejects(runs.answer("r", "q", "maybe"), { code: "bad_answer" });
      await runs.answer("r", "q", "yes");
      await assert.rejects(runs.answer("r", "q", "no"), { code: "question_closed" });
      await assert.rejects(runs.get("other"), { code: "run_not_found" });
      await runs.cancel("r");
      assert.equal((await worker.get()).cancelled_by, user);
      await worker.end("failed", { error: { description: "the model is down" } });

      assert.equal(await live.closed, undefined);
      assert.ok(pieces.join("") === written, "the text is exact");
      const [followed, stored] = [live.current.run, await runs.get("r")];
      assert.deepEqual({ ...followed, progress: undefined }, { ...stored, progress: undefined });
      assert.deepEqual([stored.state, stored.error, stored.questions.q.answer.user], ["failed", { description: "the model is down" }, user]);
      await reaches(list, (view) => view.runs.length === 0);
      assert.deepEqual((await runs.list({ states: ["failed"], limit: 1 })).runs.map(({ id, metadata }) => [id, metadata]), [["r", { model: "small" }]]);
    });
  }

  test("the demo streams a reply, takes an approval, and its next run can be cancelled", needsDirectory("--demo stores its conversation in the directory", MAY_HANG), async (t) => {
    const runs = runsOf(await server.connect(t, { token: await server.run("token", "--user", "alice"), timeoutMillis: 60_000 }), "demo");
    const open = runs.watch({ states: ["running", "waiting"] });
    await reaches(open, (view) => view.runs.length > 0);
    const first = runs.follow(open.current.runs[0].id);
    await reaches(first, ({ run }) => run?.state === "waiting");
    const { id, parts, progress, questions } = first.current.run;
    assert.match(parts.answer, /^Dear customer,.*Your support team$/s);
    assert.deepEqual(progress.metadata, { step: 4, total_steps: 4 });
    await first.current.answer(Object.keys(questions)[0], "Approve");
    await first.closed;
    assert.deepEqual([first.current.run.state, first.current.run.result], ["completed", "reply sent and refund issued"]);

    await reaches(open, (view) => view.runs.length > 0 && view.runs[0].id !== id);
    const second = runs.follow(open.current.runs[0].id);
    await second.current.cancel();
    await second.closed;
    assert.deepEqual([second.current.run.state, second.current.run.cancelledBy], ["cancelled", "alice"]);
  });
});
