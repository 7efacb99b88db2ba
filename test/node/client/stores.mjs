// What the hooks of React, Vue and Svelte stand on, when somebody goes from one
// conversation to the next: a connection here has 10 categories, and all of one are 6.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import WebSocket from "ws";
import { Site } from "../../../client/dist/stores/site.js";
import { TimelineStore } from "../../../client/dist/stores/timeline.js";
import { MAY_HANG, until } from "../until.mjs";
import { Server } from "./statuswire.mjs";

describe("an interface that shows conversations", () => {
  let server;
  let publish;
  before(async () => {
    server = await Server.start(undefined, "metrics: http\nlimits { categories: 10, count_wildcards: true }\n");
    publish = await server.publisher();
  });
  after(() => server.close());

  /** A user with so many conversations, and what shows one of them: it answers what leaves it. */
  async function open(t, count) {
    const { user, token } = await server.newUser();
    const site = new Site({ servers: server.ws, token, WebSocket });
    t.after(() => site.client.close());
    const conversations = [];
    for (let i = 0; i < count; i++) {
      conversations.push(await server.newConversation(user));
      await publish(conversations[i], "info", `in ${i}`);
    }
    const show = (i) => {
      const timeline = new TimelineStore(site, conversations[i]);
      return { timeline, leave: timeline.subscribe(() => {}) };
    };
    const shows = (timeline, i) => until(() => timeline.get().statuses[0]?.text === `in ${i}`, () => `what is in ${i}; there is ${JSON.stringify(timeline.get())}`);
    return { show, shows };
  }

  test("shows the newest 100 of 150 stored statuses, and those of a filter", MAY_HANG, async (t) => {
    const { user, token } = await server.newUser();
    const c = await server.newConversation(user);
    const texts = Array.from({ length: 150 }, (_, i) => `${i}`);
    for (const text of texts) await publish(c, text < 3 ? "error" : "tool", text);
    const site = new Site({ servers: server.ws, token, WebSocket });
    t.after(() => site.client.close());
    const timeline = new TimelineStore(site, c);
    t.after(timeline.subscribe(() => {}));
    const shown = () => until(() => timeline.get().state === "live", "the timeline to be live").then(() => timeline.get().statuses.map(({ text }) => text));
    assert.deepEqual(await shown(), texts.slice(50));
    timeline.set({ categories: ["error"] });
    assert.deepEqual(await shown(), texts.slice(0, 3));
  });

  test("has the next one at once, and is refused nothing", MAY_HANG, async (t) => {
    const { show, shows } = await open(t, 6);
    for (let i = 0; i < 6; i++) {
      const { timeline, leave } = show(i);
      await shows(timeline, i);
      leave();
    }
    assert.deepEqual(await server.refusals(), []);
  });

  test("has the next one as soon as there is room, when the last one leaves later", MAY_HANG, async (t) => {
    const { show, shows } = await open(t, 2);
    const last = show(0);
    await shows(last.timeline, 0);
    const next = show(1);
    await until(() => next.timeline.get().state === "waiting", () => `that it waits; there is ${JSON.stringify(next.timeline.get())}`);
    assert.match(next.timeline.get().reason.message, /^it covers 6 more categories/);
    last.leave();
    await shows(next.timeline, 1);
    await until(() => next.timeline.get().state === "live", "the next one to be live");
    assert.equal(next.timeline.get().reason, undefined);
    next.leave();
  });

  test("shows a conversation that is created after it was opened", MAY_HANG, async (t) => {
    const { user } = await server.newUser();
    const site = new Site({ servers: server.ws, token: server.tokensOf(user), WebSocket });
    t.after(() => site.client.close());
    const timeline = new TimelineStore(site, `of-${user}`);
    t.after(timeline.subscribe(() => {}));
    await until(() => timeline.get().reason?.kind === "not_theirs", "the refusal");
    await server.conversations.create(`of-${user}`, user);
    await publish(`of-${user}`, "info", "created");
    await until(() => timeline.get().statuses[0]?.text === "created", () => `the status; there is ${JSON.stringify(timeline.get())}`);
  });
});
