// A page with a sidebar, against the real server with its default limits: navigation, conversations
// that come later, and timelines among deltas.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { WebSocket } from "ws";
import { httpFallback } from "../../../client/dist/http.js";
import { sharedWebSocket } from "../../../client/dist/shared.js";
import { conversationsOf } from "../../../client/dist/stores/conversations.js";
import { latestOf } from "../../../client/dist/stores/latest.js";
import { membersOf } from "../../../client/dist/stores/members.js";
import { pagesOf } from "../../../client/dist/stores/pages.js";
import { runListOf, runOf } from "../../../client/dist/stores/runs.js";
import { Site } from "../../../client/dist/stores/site.js";
import { TimelineStore } from "../../../client/dist/stores/timeline.js";
import { TurnFollower } from "../../../client/dist/turns/follower.js";
import { accessInToken, applyAccess } from "../directory.mjs";
import { until } from "../until.mjs";
import { startRun } from "../worker.mjs";
import { installLocks } from "./locks.mjs";
import { startProxy } from "./http-proxy.mjs";
import { Server } from "./statuswire.mjs";

const patience = { timeout: 300_000 };
/** CLICK_MILLIS=1000 gives a person's pace. The default spends the same changes in less time. */
const clickMillis = Number(process.env.CLICK_MILLIS ?? 0);

/** A WebSocket that never opens. */
class Blocked {
  constructor() {
    setTimeout(() => this.onclose?.({ code: 1006, reason: "" }));
  }

  close() {}
}

const transports = { "a WebSocket": WebSocket, HTTP: httpFallback({ WebSocket: Blocked }) };
const textsOf = (store) => store.get().statuses.flatMap(({ append, text }) => (append === undefined ? [text] : []));

const presentIn = async (client, ids) => (await Promise.all(ids.map(async (c) => ((await client.conversation(c).join()).members.length > 0 ? [c] : [])))).flat();

/** Mounts what a page has for one conversation. */
function show(site, c) {
  const stores = { timeline: new TimelineStore(site, c), latest: latestOf(site, c), runs: runListOf(site, c), run: runOf(site, c, "r"), history: pagesOf(site, c), members: membersOf(site, c) };
  const leaves = Object.values(stores).map((store) => store.subscribe(() => {}));
  const turns = new TurnFollower(site, c, { format: "ai-sdk", limit: 50 });
  turns.start();
  const values = () => ({ ...Object.fromEntries(Object.entries(stores).map(([name, store]) => [name, store.get()])), turns: turns.view });
  const reaches = (holds) => until(() => holds(values()), () => `${holds} in ${c}; there is ${JSON.stringify(values())}`);
  const leave = () => {
    for (const one of leaves) one();
    turns.stop();
  };
  return { ...stores, reaches, leave };
}

const hasText = (c) => ({ timeline, latest, runs, run, turns }) =>
  timeline.statuses.some(({ text }) => text === `in ${c}`) && latest.latest.tool?.text === `in ${c}` && runs.runs.length === 1 && run.run?.parts.answer?.startsWith(c) && !turns.isLoading;
const isLive = (values) => ["timeline", "latest", "runs", "run", "turns"].every((name) => values[name].state === "live");

let server;
let service;
let publish;
before(async () => {
  server = await Server.start();
  [service, publish] = [await server.service(), await server.publisher()];
});
after(() => server.close());

/** A page of a new user. `limited` has the limits that the server refused it for. */
async function open(t, Socket = WebSocket, servers = server.ws) {
  const { user, token } = await server.newUser();
  const limited = [];
  class Watched extends WebSocket {
    constructor(url) {
      super(url);
      this.on("message", (data) => limited.push(...(Buffer.from(data).toString().match(/\[too_many_\w+/g) ?? [])));
    }
  }
  const site = new Site({ servers, token: server.tokensOf(user), WebSocket: Socket === WebSocket ? Watched : Socket });
  t.after(() => site.client.close());
  return { user, token, site, limited };
}

async function fill(c) {
  await publish(c, "tool", `in ${c}`);
  const run = await startRun(service, c, "r");
  await run.append("answer", c);
  return run;
}

describe("an inbox", { concurrency: true }, () => {
  for (const [pace, isPatient] of [["reading each", true], ["without waiting", false]]) {
    test(`100 clicks through 20 conversations, ${pace}, meet no limit and leave no presence behind`, patience, async (t) => {
      const { user, token, site, limited } = await open(t);
      const ids = await server.newConversations(user, 20);
      const workers = await Promise.all(ids.map(fill));
      t.after(conversationsOf(site).subscribe(() => {}));
      let page;
      for (let click = 0; click < 100; click++) {
        const c = ids[(click * 7) % 20];
        page?.leave();
        page = show(site, c);
        await Promise.all([sleep(isPatient ? clickMillis : 100), isPatient && page.reaches((values) => limited.length > 0 || (hasText(c)(values) && isLive(values)))]);
        assert.deepEqual(limited, [], `at click ${click + 1}`);
      }
      const last = (99 * 7) % 20;
      await page.reaches(isLive);
      await workers[last].append("answer", " live");
      await page.reaches(({ run, members }) => run.run.parts.answer === `${ids[last]} live` && members.members.length === 1);
      const other = await server.connect(t, { token });
      await until(async () => `${await presentIn(other, ids)}` === ids[last], "the user to be present in the last conversation only");
      assert.deepEqual(limited, []);
    });
  }

  test("tabs on one connection navigate within the limit, and each keeps the user present", patience, async (t) => {
    installLocks();
    const { user, token } = await server.newUser();
    const ids = await server.newConversations(user, 10);
    const [staying, moving] = [0, 1].map(() => new Site({ servers: server.ws, token, WebSocket: sharedWebSocket({ WebSocket, patienceMillis: 60_000 }) }));
    t.after(() => Promise.all([staying.client.close(), moving.client.close()]));
    const visit = async (site, c) => {
      const timeline = new TimelineStore(site, c);
      const leave = timeline.subscribe(() => {});
      await until(() => timeline.get().state === "live" || timeline.get().reason, `${c} to be live`);
      assert.equal(timeline.get().reason, undefined);
      return leave;
    };
    const other = await server.connect(t, { token });
    const isPresentIn = (...wanted) => until(async () => `${await presentIn(other, ids)}` === `${wanted}`, () => `presence in ${wanted} only`);
    const leaveStaying = await visit(staying, ids[0]);
    for (let click = 0; click < 39; click++) {
      const leave = await visit(moving, ids[click % 10]);
      await sleep(260); // so that leaving is another change
      leave();
    }
    await visit(moving, ids[9]);
    assert.ok((await moving.client.subscriptions()).subscriptions.some(({ subject }) => subject === `status.${ids[0]}.*`));
    await isPresentIn(ids[0], ids[9]);
    leaveStaying();
    await visit(staying, ids[8]); // the other tab has kept it
    await isPresentIn(ids[8], ids[9]);
    await staying.client.close();
    await isPresentIn(ids[9]);
  });

  test("stored text loads while the subscriptions are refused", patience, async (t) => {
    const { user, site } = await open(t);
    const c = await server.newConversation(user);
    await fill(c);
    await site.client.connected;
    const first = await site.client.conversation(c).subscribe(["info"]); // the first change is free
    const [others, token] = [await server.newConversations(user, 32), await server.sign(user, 600)];
    const raw = new WebSocket(server.ws); // last, because the server allows only seconds for the login
    t.after(() => raw.close());
    await new Promise((resolve) => raw.once("message", resolve));
    raw.send(`CONNECT {"auth_token":"${token}"}\r\n${others.map((id, i) => `SUB presence.${id} ${i}\r\n`).join("")}PING\r\n`);
    await until(async () => (await site.client.conversation(others.at(-1)).join()).members.length > 0, "the other connection to subscribe");
    await sleep(300); // a later change is not part of the first one
    raw.send(others.map((_, i) => `UNSUB ${i}\r\n`).join(""));
    await until(async () => (await site.client.subscriptions()).limits.subscription_changes.left === 0, "the limit to be used up");
    await show(site, c).reaches((values) => hasText(c)(values) && values.timeline.reason?.limit === "subscription_changes" && values.runs.state === "waiting");
    first.unsubscribe();
  });

  for (const [name, Socket] of Object.entries(transports)) {
    test(`over ${name}, hooks wait for a conversation that comes much later`, patience, async (t) => {
      const { user, site } = await open(t, Socket);
      const [created, shared] = [`of-${user}`, await server.newConversation("other")];
      const pages = [show(site, created), show(site, shared)];
      const isRefused = (values) => Object.values(values).every(({ reason }) => reason?.kind === "not_theirs");
      for (const page of pages) await page.reaches(isRefused);
      const isOverdue = ({ timeline, latest, runs, run, turns }) => [timeline, latest, runs, run].every(({ state }) => state === "ended") && turns.state === "waiting";
      for (const page of pages) await page.reaches((values) => isRefused(values) && isOverdue(values));
      const used = (await site.client.subscriptions()).limits.grant_changes?.used ?? 0;
      const triesPerRefusal = accessInToken ? 2 : 1; // the second has a new token
      assert.ok(used <= 30 * triesPerRefusal, `${used} grant changes`);
      await server.conversations.create(created, user);
      await server.conversations.addMember(shared, user);
      await applyAccess(site.client);
      for (const [i, c] of [created, shared].entries()) {
        await (await fill(c)).ask("q", "Allow it?");
        await pages[i].reaches((values) => hasText(c)(values) && isLive(values) && values.run.run.state === "waiting" && values.members.members.length === 1 && !values.history.isLoading);
      }
    });

    test(`over ${name}, deltas do not displace the statuses of a timeline`, patience, async (t) => {
      const { user, site } = await open(t, Socket);
      const c = await server.newConversation(user);
      const run = await startRun(service, c, "r");
      const live = show(site, c);
      await live.reaches(isLive);
      await publish(c, "progress", "half", { metadata: { step: 1, total_steps: 2 } });
      await publish(c, "progress", "no step");
      for (const text of ["one", "two", "three"]) await publish(c, "tool", text);
      const expected = ["Run started", "half", "no step", "one", "two", "three"];
      let sent = 0;
      for (const count of [120, 5_000]) {
        for (; sent < count; sent += 40) {
          const batch = Array.from({ length: 40 }, (_, i) => sent + i + 1);
          await Promise.all(batch.map((n) => run.publish(n % 2 ? "tool" : "engine", `${n} `, { append: "answer" })));
        }
        const reloaded = show(new Site({ client: site.client }), c);
        for (const page of [live, reloaded]) {
          await page.reaches(({ timeline, latest }) => timeline.state === "live" && timeline.statuses.at(-1)?.text === `${count} ` && latest.progress?.step === 1);
          assert.deepEqual(textsOf(page.timeline), expected);
          assert.equal(page.timeline.get().statuses.length, 100); // with the newest deltas
        }
        reloaded.leave();
      }
    });
  }
});

// The proxy runs in this process. Beside the clicks above, it can be slower than the client's timeouts.
describe("a sidebar", { concurrency: true }, () => {
  for (const [name, Socket] of Object.entries({ ...transports, polling: httpFallback({ WebSocket: Blocked, patienceMillis: 2_000 }) })) {
    test(`over ${name}, the sidebar has titles, previews and open runs`, patience, async (t) => {
      const { user, site } = await open(t, Socket, name === "polling" ? (await startProxy(t, server.port, { holdsBack: true })).ws : server.ws);
      const title = accessInToken ? undefined : "Refund"; // only a directory stores titles
      const c = await server.newConversation(user, ...(title ? ["--title", title] : []));
      await publish(c, "error", "an old error");
      const sidebar = conversationsOf(site, ["error"]);
      t.after(sidebar.subscribe(() => {}));
      const shows = (preview, runs) => {
        const isThere = () => isDeepStrictEqual({ ...sidebar.get().conversations[0], status: undefined }, { id: c, status: undefined, title, preview, runs });
        return until(isThere, () => `${preview}; there is ${JSON.stringify(sidebar.get())}`);
      };
      await shows("an old error", []);
      const [{ status }] = sidebar.get().conversations;
      const worker = await startRun(service, c, "r", { title: "Reply" });
      const run = { id: "r", state: "running", title: "Reply", canControl: true };
      for (const text of ["Dear", " customer"]) await worker.append("answer", text);
      await shows("Dear customer", [run]);
      await worker.ask("q", "Send it?");
      await publish(c, "tool", "after the question");
      await shows("Send it?", [{ ...run, state: "waiting" }]);
      await worker.end("cancelled");
      await shows("after the question", []);
      assert.equal(sidebar.get().conversations[0].status, status);
    });
  }
});
