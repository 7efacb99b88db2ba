// A filter that a person clicks on: what is subscribed to changes all the time, what
// was promised of statuses holds all the same, and no limit is ever met by it.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { Proxy } from "./proxy.mjs";
import { collect, Server } from "./statuswire.mjs";
import { MAY_HANG, sleep, until } from "../until.mjs";

const categories = ["engine", "tool", "workflow", "progress", "error", "info"];

describe("a filter", () => {
  let server;
  let publish;
  before(async () => {
    server = await Server.start(undefined, "metrics: http\n");
    publish = await server.publisher();
  });
  after(() => server.close());

  test("has every status of what it shows once and in order, whatever is clicked and cut", MAY_HANG, async (t) => {
    const { user, token } = await server.newUser();
    const c = await server.newConversation(user);
    const proxy = await Proxy.start(t, server.port);
    const client = await server.connect(t, { token, servers: proxy.ws });
    await publish(c, "info", "before it began");
    const subscription = await client.conversation(c).subscribe(["engine"]);
    const { statuses } = collect(subscription);
    const published = [];
    const changes = [];
    for (let click = 0; click < 30; click++) {
      const shown = categories.filter((_, i) => (click * 37) & (1 << i));
      changes.push(subscription.setCategories(shown.length === 0 ? undefined : shown));
      if (click % 3 === 0) await changes.at(-1);
      if (click % 10 === 9) proxy.cut();
      for (let n = 0; n < 3; n++) {
        const category = categories[(click + n) % categories.length];
        published.push({ category, sequence: await publish(c, category, `${click}`) });
      }
    }
    await subscription.setCategories();
    await Promise.all(changes);
    await until(() => statuses.length >= published.length, () => `${published.length} statuses; there are ${statuses.length}`);
    for (const name of categories) {
      const ofOne = (list) => list.filter(({ category }) => category === name).map(({ sequence }) => sequence);
      assert.deepEqual(ofOne(statuses), ofOne(published), name);
    }
  });

  test("is clicked forty times in one of 25 tabs, and the server refuses nothing", MAY_HANG, async (t) => {
    const { user, token } = await server.newUser();
    const c = await server.newConversation(user);
    const tabs = await Promise.all(Array.from({ length: 25 }, () => server.connect(t, { token })));
    const states = new Set();
    const subscriptions = await Promise.all(tabs.map((client) => client.conversation(c).subscribe({ onState: (state) => states.add(state) })));
    for (let click = 0; click < 40; click++) {
      const only = categories[click % categories.length];
      await subscriptions[0].setCategories(click % 2 === 0 ? [only] : categories.filter((name) => name !== only));
      await sleep(25); // as quick as a person
    }
    const { statuses } = collect(subscriptions[0]);
    await publish(c, "info", "still there");
    await until(() => statuses.length === 1, "a status");
    assert.deepEqual([states.has("waiting"), await server.refusals()], [false, []]);
  });
});
