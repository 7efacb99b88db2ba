// Edge cases of pages, against the real server: missing conversations,
// failed runs, bounded timelines, and fields that are a worker's own.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { WebSocket } from "ws";
import { httpFallback } from "../../../client/dist/http.js";
import { runsOf } from "../../../client/dist/runs.js";
import { latestOf } from "../../../client/dist/stores/latest.js";
import { pagesOf } from "../../../client/dist/stores/pages.js";
import { runListOf, runOf } from "../../../client/dist/stores/runs.js";
import { Site } from "../../../client/dist/stores/site.js";
import { TimelineStore } from "../../../client/dist/stores/timeline.js";
import { applyAccess } from "../directory.mjs";
import { MAY_HANG, until } from "../until.mjs";
import { startRun } from "../worker.mjs";
import { Server } from "./statuswire.mjs";

/** A WebSocket that never opens. */
class Blocked {
  constructor() {
    setTimeout(() => this.onclose?.({ code: 1006, reason: "" }));
  }

  close() {}
}

const transports = { "a WebSocket": WebSocket, HTTP: httpFallback({ WebSocket: Blocked, patienceMillis: 60_000 }) };
const viewOf = (one) => one.current ?? one.get();
const allReach = (all, holds) => until(() => all.map(viewOf).every(holds), () => `${holds}; there is ${JSON.stringify(all.map(viewOf))}`);
const isMissing = ({ state, reason }) => state === "ended" && reason?.kind === "not_theirs";

function mount(t, store) {
  t.after(store.subscribe(() => {}));
  return store;
}

describe("released behaviour", { concurrency: true }, () => {
  let server;
  let service;
  before(async () => {
    server = await Server.start();
    service = await server.service();
  });
  after(() => server.close());

  async function begin(t, Socket = WebSocket) {
    const { user } = await server.newUser();
    const client = await server.connect(t, { token: server.tokensOf(user), WebSocket: Socket, timeoutMillis: 60_000 });
    const c = `of-${user}`;
    async function create() {
      await server.conversations.create(c, user);
      await applyAccess(client);
    }
    return { c, user, client, site: new Site({ client }), runs: runsOf(client, c), create };
  }

  for (const [name, Socket] of Object.entries(transports)) {
    test(`over ${name}, closed reports a missing conversation, and other followers resume`, MAY_HANG, async (t) => {
      const { c, runs, create } = await begin(t, Socket);
      const patient = [runs.follow("r", { waitForAccess: true }), runs.follow("r", { onReset() {} })];
      const ends = patient.map(({ closed }) => closed);
      const [drawn, late, awaited, list] = [runs.follow("r"), runs.follow("r"), runs.follow("r"), runs.watch()];
      const errors = [awaited.closed, list.closed];
      await allReach([drawn, late, awaited, list], isMissing);
      for (const error of [...errors, late.closed]) assert.equal((await error).kind, "not_theirs");
      for (const { current } of patient) assert.equal(current.state, "waiting");

      await create();
      const worker = await startRun(service, c, "r");
      await allReach([drawn, ...patient], ({ state }) => state === "live");
      assert.ok([late, awaited, list].map(viewOf).every(isMissing));
      for (const { current } of [awaited, list]) current.retry();
      await allReach([awaited, list], ({ state }) => state === "live");
      await worker.end("completed");
      for (const end of [...ends, drawn.closed]) assert.equal(await end, undefined);
    });

    test(`over ${name}, hooks report a missing conversation as ended, and still resume`, MAY_HANG, async (t) => {
      const { c, site, create } = await begin(t, Socket);
      const stores = [new TimelineStore(site, c), runOf(site, c, "r"), latestOf(site, c), runListOf(site, c)].map((store) => mount(t, store));
      const history = mount(t, pagesOf(site, c));
      await allReach(stores, isMissing);
      await allReach([history, stores[3]], ({ isLoading, reason }) => !isLoading && reason.kind === "not_theirs");
      for (const store of stores.slice(0, 2)) {
        store.get().retry();
        assert.equal(store.get().state, "waiting");
      }
      await create();
      await startRun(service, c, "r");
      await allReach(stores, ({ state, reason }) => state === "live" && !reason);
      await allReach([history], ({ isLoading, reason }) => !isLoading && !reason);
    });
  }

  for (const [name, Socket] of Object.entries({ ...transports, "a connection without the latest feed": undefined })) {
    test(`over ${name}, followers of a failed run leave no presence, and see its restart`, MAY_HANG, async (t) => {
      const { c, client, site, runs, create } = await begin(t, Socket);
      if (!Socket) client.latest = () => Promise.reject(new Error("cannot list"));
      const present = (count) => until(async () => (await client.conversation(c).join()).members.length === count, `${count} present`);
      await create();
      const first = await startRun(service, c, "r");
      const followers = [runs.follow("r"), mount(t, runOf(site, c, "r"))];
      await present(1);
      await first.end("failed");
      followers.push(runs.follow("r", { onReset() {} }));
      await allReach(followers, ({ state }) => state === "ended");
      await present(0);

      const second = await startRun(service, c, "r", { attempt: 2 });
      await second.publish("engine", "again", { append: "a", attempt: 2 });
      await allReach(followers, ({ state, run }) => state === "live" && run.parts.a === "again");
      await present(1);
      await second.end("failed", { attempt: 2 });
      await allReach(followers, ({ state }) => state === "ended");
      await server.conversations.delete(c);
      const isGone = ({ run, reason }) => run === undefined && reason?.name === "AccessError";
      await allReach(followers, (view) => view.state === "ended" && isGone(view));
    });
  }

  test("followers of a failed run notice lost access, although a refusal takes longer than a poll", MAY_HANG, async (t) => {
    const { c, user, client, runs } = await begin(t);
    client.latest = () => Promise.reject(new Error("cannot list"));
    await server.conversations.create(c, "other", "--member", user);
    await applyAccess(client);
    await (await startRun(service, c, "r", { attempt: 1 })).end("failed");
    const followers = [1, 2, 3].map(() => runs.follow("r", { onReset() {} }));
    await allReach(followers, ({ state, run }) => state === "ended" && run?.state === "failed");
    await server.conversations.removeMember(c, user);
    await applyAccess(client);
    await allReach(followers, ({ reason }) => reason?.name === "AccessError");
  });

  test("a timeline never exceeds its limit", MAY_HANG, async (t) => {
    const { c, site, create } = await begin(t);
    await create();
    const worker = await startRun(service, c, "r");
    const cases = [[{ limit: 4 }, "de56"], [{ limit: 1 }, "6"], [{ limit: 4, deltas: true }, "3456"], [{ limit: 4, deltas: false }, "bcde"]];
    const open = () => cases.map(([options, wanted]) => [mount(t, new TimelineStore(site, c, options)), wanted]);
    const live = open();
    await allReach(live.map(([store]) => store), ({ state }) => state === "live");
    for (const text of "abcde") await worker.publish("engine", text);
    for (const text of "123456") await worker.append("a", text);
    for (const [store, wanted] of [...live, ...open()]) {
      await allReach([store], ({ state, statuses }) => state === "live" && statuses.at(-1)?.text === wanted.at(-1));
      assert.equal(store.get().statuses.map(({ text }) => text).join(""), wanted);
    }
  });

  for (const field of ["attempt", "replace"]) {
    test(`a worker's own ${field} changes no text and causes no download`, MAY_HANG, async (t) => {
      const { c, client, runs, create } = await begin(t);
      await create();
      const worker = await startRun(service, c, "r");
      const heard = { text: "", statuses: "" };
      const live = runs.follow("r", { onText: (_, text) => (heard.text += text), onStatus: ({ text }) => (heard.statuses += text) });
      await allReach([live], ({ state }) => state === "live");
      const { mock } = t.mock.method(client, "request");
      let text = "";
      for (const [i, value] of [false, 2, 3, true, 4.5, true, 0, -1, "7", "true", null, { n: 2 }, [2]].entries()) {
        await worker.publish("engine", `${i} `, { append: "a", [field]: value });
        const wanted = (text += `${i} `);
        await allReach([live], ({ run }) => run.parts.a === wanted);
      }
      assert.deepEqual(mock.calls.map((call) => JSON.parse(call.arguments[1]).parts), [false]);
      assert.deepEqual(heard, { text, statuses: text });
    });
  }
});
