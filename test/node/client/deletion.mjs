// With access in the token, open pages drop what is deleted or lost, and go on if a new token lets them.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { WebSocket } from "ws";
import { MAY_HANG, until } from "../until.mjs";
import { startRun } from "../worker.mjs";
import { newProject } from "./peers.mjs";
import { Proxy } from "./proxy.mjs";
import { Server } from "./statuswire.mjs";
import { transports } from "./transports.mjs";
import { runsOf } from "../../../client/dist/runs.js";
import { latestOf } from "../../../client/dist/stores/latest.js";
import { membersOf } from "../../../client/dist/stores/members.js";
import { pagesOf } from "../../../client/dist/stores/pages.js";
import { runListOf, runOf } from "../../../client/dist/stores/runs.js";
import { Site } from "../../../client/dist/stores/site.js";
import { TimelineStore } from "../../../client/dist/stores/timeline.js";
import { TurnFollower } from "../../../client/dist/turns/follower.js";

const maxPerSubject = 30;

let server;
let service;
let publish;
let count = 0;
before(async () => {
  server = await Server.start(undefined, `directory { kind: token }\nretention { max_per_subject: ${maxPerSubject} }\n`);
  service = await server.service();
  publish = await server.publisher();
  await publish("other", "info", "kept"); // otherwise a purge looks like retention
}, MAY_HANG);
after(() => server.close());

const becomes = (read, wanted) =>
  until(() => isDeepStrictEqual(read(), wanted), () => `${JSON.stringify(wanted)}; it is ${JSON.stringify(read())}`);
/** The ids that the application no longer signs, and how often it was asked for each user's token. */
const withheld = new Set();
const signed = new Map();
const tokenFor = (c) => () => {
  signed.set(c, (signed.get(c) ?? 0) + 1);
  return server.sign(`user-${c}`, 3_600, { conversations: withheld.has(c) ? [] : [c] });
};
const remove = (c) => server.run("conversation", "delete", c);

/** A page with its own conversation and network. */
async function openPage(t, transport = transports["a WebSocket"]) {
  const c = `c${++count}`;
  const proxy = await Proxy.start(t, server.port);
  const { port, Socket } = await transport(t, Number(new URL(proxy.ws).port));
  const reconnect = { firstMillis: 50, lastMillis: 200 };
  const site = new Site({ servers: `ws://127.0.0.1:${port}`, token: tokenFor(c), WebSocket: Socket, reconnect });
  t.after(() => site.client.close());
  return {
    c,
    site,
    /** Returns the texts that a subscription gets, with "deleted" for each deletion. */
    async subscribe(categories, options) {
      const events = [];
      await site.client.conversation(c).subscribe(categories, {
        onStatus: ({ text }) => events.push(text),
        onDeleted: () => events.push("deleted"),
        ...options,
      });
      return () => events;
    },
    show(store) {
      t.after(store.subscribe(() => {}));
      return store;
    },
    async whileOffline(act) {
      proxy.refuse(true);
      proxy.cut();
      await until(() => site.client.state !== "connected", "the connection to end");
      await act();
      proxy.refuse(false);
    },
  };
}

describe("a deleted conversation", { concurrency: 4 }, () => {
  for (const [name, transport] of Object.entries(transports)) {
    test(`is reported once, online and offline, over ${name}`, MAY_HANG, async (t) => {
      const { c, subscribe, whileOffline } = await openPage(t, transport);
      const all = await subscribe(undefined);
      const some = await subscribe(["info", "tool"]);
      const shows = (...wanted) => Promise.all([becomes(all, wanted), becomes(some, wanted)]);
      await publish(c, "info", "1");
      await shows("1");
      await remove(c);
      await shows("1", "deleted");

      const late = await subscribe(undefined, { snapshot: true });
      await whileOffline(() => publish(c, "info", "2"));
      await shows("1", "deleted", "2");
      await becomes(late, ["2"]);

      await whileOffline(async () => {
        await remove(c);
        await publish(c, "tool", "3");
      });
      await shows("1", "deleted", "2", "deleted", "3");
      await becomes(late, ["2", "deleted", "3"]);
    });
  }

  for (const isOffline of [false, true]) {
    test(`leaves the stores of a page that is ${isOffline ? "offline" : "online"}`, MAY_HANG, async (t) => {
      const { c, site, show, whileOffline } = await openPage(t);
      const turn = { exclusive: "chat", metadata: { format: "test" } };
      await (await startRun(service, c, "done")).end("completed");
      await (await startRun(service, c, "open", turn)).append("answer", "old");
      const timeline = show(new TimelineStore(site, c));
      const latest = show(latestOf(site, c));
      const list = show(runListOf(site, c));
      const open = show(runOf(site, c, "open"));
      const done = show(runOf(site, c, "done"));
      const turns = new TurnFollower(site, c, { format: "test", limit: 10 });
      turns.start();
      t.after(() => turns.stop());
      const shown = () => ({
        timeline: timeline.get().statuses.filter(({ append }) => append).map(({ text }) => text),
        latest: latest.get().latest.engine?.text,
        list: list.get().runs.map(({ id }) => id).toSorted(),
        open: open.get().run?.parts.answer ?? open.get().reason?.code,
        done: done.get().run?.state ?? done.get().reason?.code,
        turns: turns.view.turns.map(({ parts }) => parts.answer),
      });
      const having = (text, state) => ({ timeline: [text], latest: text, list: ["done", "open"], open: text, done: state, turns: [text] });
      await becomes(shown, having("old", "completed"));
      const isFeed = ({ subject, delivered }) => subject.startsWith("latest.") && delivered >= 2;
      await until(async () => (await site.client.subscriptions()).subscriptions.some(isFeed), "the feed that watches ended runs");

      await (isOffline ? whileOffline(() => remove(c)) : remove(c));
      await becomes(shown, { timeline: [], latest: undefined, list: [], open: "run_not_found", done: "run_not_found", turns: [] });
      assert.deepEqual(timeline.get().statuses, []);

      await startRun(service, c, "done");
      await (await startRun(service, c, "open", turn)).append("answer", "new");
      await becomes(shown, having("new", "running"));
    });
  }

  const losses = {
    "a deletion": remove,
    "a removal": (c) => server.run("token", "revoke", "--user", `user-${c}`),
  };
  for (const [name, transport] of Object.entries(transports)) {
    for (const [loss, act] of Object.entries(losses)) {
      test(`leaves every store after ${loss} while offline, and not after an outage, over ${name}`, MAY_HANG, async (t) => {
        const { c, site, show, whileOffline } = await openPage(t, transport);
        const run = await startRun(service, c, "done", { title: "old" });
        await run.publish("tool", "old");
        await run.end("completed");
        const stores = [
          new TimelineStore(site, c),
          latestOf(site, c, ["tool"]),
          pagesOf(site, c),
          runListOf(site, c),
          runOf(site, c, "done"),
        ].map(show);
        const members = show(membersOf(site, c));
        const shown = (text) => () => stores.map((store) => JSON.stringify(store.get()).includes(`"${text}"`));
        const [all, none] = [true, false].map((isShown) => stores.map(() => isShown));
        await becomes(shown("old"), all);
        let wasEmpty = false;
        for (const store of stores) t.after(store.subscribe(() => (wasEmpty ||= shown("old")().includes(false))));
        await whileOffline(() => publish(c, "info", "meanwhile"));
        await until(() => shown("meanwhile")()[0], "the page to catch up");
        await site.client.renewToken();
        assert.equal(wasEmpty, false);

        withheld.add(c);
        await whileOffline(() => act(c));
        await becomes(shown("old"), none);
        await becomes(() => [...stores, members].map((store) => store.get().reason?.name), Array(6).fill("AccessError"));
        const [tokens, since] = [signed.get(c), performance.now()];
        await until(() => signed.get(c) >= tokens + 2, "two more tokens");
        assert.ok(performance.now() - since > 1_500, "all stores together ask for a token at most every two seconds");

        withheld.delete(c);
        await (await startRun(service, c, loss === "a removal" ? "next" : "done", { title: "new" })).publish("tool", "new");
        await until(() => shown("new")().slice(0, 4).every(Boolean), () => `the stores to go on: ${shown("new")()}`);
        await becomes(shown("old"), loss === "a removal" ? [true, false, true, true, true] : none);
      });
    }
  }

  test("ends a subscription if no new token lists it", MAY_HANG, async (t) => {
    const { c, site } = await openPage(t);
    await publish(c, "info", "old");
    const subscription = await site.client.conversation(c).subscribe({ snapshot: true, onStatus() {} });
    withheld.add(c);
    await remove(c);
    assert.equal((await subscription.closed).name, "AccessError");
    assert.ok(signed.get(c) <= 3, `${signed.get(c)} tokens`);
  });

  test("ends a follower that is awaited, and resets one that goes on", MAY_HANG, async (t) => {
    const { c, site } = await openPage(t);
    await (await startRun(service, c, "r")).append("answer", "old");
    const runs = runsOf(site.client, c);
    let text = "";
    const awaited = runs.follow("r");
    const { closed } = awaited;
    const lasting = runs.follow("r", { onText: (_, piece) => (text += piece), onReset: () => (text = "") });
    t.after(() => lasting.stop());
    await becomes(() => [text, awaited.current.state, lasting.current.state], ["old", "live", "live"]);
    await remove(c);
    assert.match((await closed).code, /^(run_not_found|not_theirs)$/); // it may ask before it has a new token
    await becomes(() => [text, lasting.current.run], ["", undefined]);
    await (await startRun(service, c, "r")).append("answer", "new");
    await becomes(() => [text, lasting.current.state], ["new", "live"]);
  });

  test("takes the text of a completed run back from its follower", MAY_HANG, async (t) => {
    const { c, site } = await openPage(t);
    const run = await startRun(service, c, "r");
    await run.append("answer", "old");
    await run.end("completed");
    let text = "";
    const live = runsOf(site.client, c).follow("r", { onText: (_, piece) => (text += piece), onReset: () => (text = "") });
    assert.deepEqual([await live.closed, text], [undefined, "old"]);
    await remove(c);
    await becomes(() => [text, live.current.run], ["", undefined]);
  });

  test("empties an AG-UI agent, which then takes a new turn", MAY_HANG, async (t) => {
    const project = await newProject(6, ["@ag-ui/client", "rxjs"]);
    t.after(() => project.remove());
    const { of } = await project.load("rxjs");
    const { connect } = await project.load("@statuswire/client");
    const { StatuswireAgent } = await project.load("@statuswire/client/ag-ui");
    const { streamAgUi } = await project.load("@statuswire/client/ag-ui/server");
    const { createPublisher } = await project.load("@statuswire/client/server");
    const c = `c${++count}`;
    const publisher = createPublisher({ url: server.http, token: await readFile(join(server.data, "keys", "service.token"), "utf8") });
    const client = await connect({ servers: server.ws, WebSocket, token: tokenFor(c) });
    t.after(() => client.close());
    const send = (request) => streamAgUi(publisher, request, () => of({ type: "RUN_FINISHED", threadId: c, runId: "r" }));
    const agents = [0, 1].map(() => new StatuswireAgent({ client, threadId: c, send }));
    t.after(() => agents.forEach((agent) => agent.close()));
    const shown = () => agents.map(({ messages }) => messages.map(({ content }) => content).join());
    const say = async (content) => {
      agents[0].addMessage({ id: content, role: "user", content });
      await agents[0].runAgent();
      await becomes(shown, [content, content]);
    };
    await agents[1].connectAgent();
    await say("old");
    const [turn] = (await runsOf(client, c).list()).runs;
    await server.run("run", "delete", c, turn.id);
    await becomes(shown, ["", ""]);
    await say("second");
    await remove(c);
    await becomes(shown, ["", ""]);
    await say("new");
  });

  test("empties the AI SDK's shared chat, which then takes a new turn", MAY_HANG, async (t) => {
    const project = await newProject(7);
    t.after(() => project.remove());
    const { Chat } = await project.load("@ai-sdk/react");
    const { connect } = await project.load("@statuswire/client");
    const { shareChat } = await project.load("@statuswire/client/ai/shared");
    const { createPublisher, streamChat } = await project.load("@statuswire/client/server");
    const c = `c${++count}`;
    const publisher = createPublisher({ url: server.http, token: await readFile(join(server.data, "keys", "service.token"), "utf8") });
    const client = await connect({ servers: server.ws, WebSocket, token: tokenFor(c) });
    t.after(() => client.close());
    const textsOf = (messages) => messages.map(({ parts }) => parts.at(-1)?.text);
    let prompt;
    function send(request) {
      prompt = textsOf(request.messages);
      const answer = new ReadableStream({
        start(controller) {
          controller.enqueue({ type: "text-start", id: "0" });
          controller.enqueue({ type: "text-delta", id: "0", delta: "answer" });
          if (prompt.at(-1) !== "endless") controller.close();
        },
      });
      return streamChat(publisher, { ...request, onError: () => "It failed." }, () => answer);
    }
    const chats = [];
    function open(messages) {
      const shared = shareChat(Chat, { client, id: c, send, messages });
      t.after(() => shared.close());
      chats.push(shared.chat);
      return shared.chat;
    }
    const shown = () => chats.map(({ status, messages }) => [status, ...textsOf(messages)]);
    const allShow = (...wanted) => becomes(shown, chats.map(() => wanted));

    const first = open([]);
    await first.sendMessage({ text: "old" });
    const withSavedMessages = open(structuredClone(first.messages));
    await withSavedMessages.sendMessage({ text: "more" });
    await allShow("ready", "old", "answer", "more", "answer");
    withheld.add(c);
    await client.renewToken();
    await allShow("error");
    withheld.delete(c);
    await allShow("ready", "old", "answer", "more", "answer");
    await remove(c);
    await allShow("ready");

    await withSavedMessages.sendMessage({ text: "new" });
    await allShow("ready", "new", "answer");
    assert.deepEqual(prompt, ["new"]);

    void first.sendMessage({ text: "endless" });
    await allShow("streaming", "new", "answer", "endless", "answer");
    await remove(c);
    await becomes(() => chats.map(({ messages }) => messages), [[], []]);
    await first.sendMessage({ text: "last" });
    await allShow("ready", "last", "answer");
  });
});

test("a page drops a deleted run whose event has expired, and keeps the rest", MAY_HANG, async (t) => {
  const { c, site, show, whileOffline } = await openPage(t);
  for (const id of ["kept", "deleted"]) {
    const run = await startRun(service, c, id);
    await run.publish("tool", id);
    await run.end("completed");
  }
  await service.request(`status.${c}.info`, JSON.stringify({ run: "never started", text: "ordinary" }));
  const categories = ["tool", "info"];
  const lists = [new TimelineStore(site, c), new TimelineStore(site, c, { categories }), pagesOf(site, c)].map(show);
  const latest = show(latestOf(site, c, categories));
  const runs = ["kept", "deleted"].map((id) => show(runOf(site, c, id)));
  const textsOf = (statuses) => statuses.filter(({ category }) => categories.includes(category)).map(({ text }) => text);
  const shows = async (texts, newest, ids) => {
    for (const list of lists) await becomes(() => textsOf(list.get().statuses), texts);
    await becomes(() => textsOf(Object.values(latest.get().latest)).toSorted(), newest);
    await becomes(() => runs.map((store) => store.get().run?.id), ids);
  };
  await shows(["kept", "deleted", "ordinary"], ["deleted", "ordinary"], ["kept", "deleted"]);
  await whileOffline(async () => {
    await server.run("run", "delete", c, "deleted");
    for (let i = 0; i <= maxPerSubject; i++) await publish(c, "workflow", "filler");
  });
  await shows(["kept", "ordinary"], ["ordinary"], ["kept", undefined]);
});

test("an ended run leaves at the first refusal, although the user's limit would reject another request", MAY_HANG, async (t) => {
  const { c, site, show } = await openPage(t);
  await (await startRun(service, c, "done")).end("completed");
  const done = show(runOf(site, c, "done"));
  await becomes(() => done.get().run?.state, "completed");
  const { client } = site;
  const request = client.request.bind(client);
  let isRefused = false;
  t.mock.method(client, "request", async (...args) => {
    if (isRefused) await client.closed;
    return request(...args).catch((error) => {
      isRefused ||= error.kind === "not_theirs";
      throw error;
    });
  });
  withheld.add(c);
  await remove(c);
  await until(() => isRefused, "a refusal");
  await becomes(() => [done.get().run, done.get().reason?.kind], [undefined, "not_theirs"]);
});
