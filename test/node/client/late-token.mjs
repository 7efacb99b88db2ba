// An application whose token function keeps returning a token that has expired.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { MAY_HANG, until } from "../until.mjs";
import { collect, Events, Server } from "./statuswire.mjs";
import { newTab, transports } from "./transports.mjs";

let server, publish;
let users = 0;
before(async () => {
  server = await Server.start();
  publish = await server.publisher();
});
after(() => server.close());

/** A subscribed page, whose token function calls `page.token`. */
async function open(t, transport, seconds) {
  const user = `user${users++}`;
  const c = await server.newConversation(user);
  const { port, Socket } = await transport(t, server.port);
  const cached = await server.sign(user, seconds);
  const page = { user, c, events: new Events(), token: () => cached, servers: `ws://127.0.0.1:${port}` };
  page.client = await server.connect(t, { servers: page.servers, WebSocket: Socket, token: () => page.token(), onEvent: page.events.add });
  page.subscribed = page.client.conversation(c).subscribe().then(collect, () => {});
  return page;
}

async function waits({ client, events }, kind = "token_expired") {
  const attempts = () => events.list.filter(({ type, error }) => type === "reconnecting" && error.kind === kind);
  await until(() => attempts().length >= 4 || client.state === "refused", `four attempts that end with ${kind}`);
  assert.deepEqual([client.state, client.reason.kind, client.reason.retryable], ["reconnecting", kind, true]);
}

describe("a late token", { concurrency: true }, () => {
  for (const [name, transport] of Object.entries(transports)) {
    test(`over ${name}, the page waits for it and misses nothing`, MAY_HANG, async (t) => {
      const page = await open(t, transport, 10);
      const { statuses } = await page.subscribed;
      await waits(page);
      await publish(page.c, "info", "meanwhile");
      page.token = () => Promise.reject(new Error("the login service is down"));
      await waits(page, "token_unavailable");
      page.token = () => server.sign(page.user, 600);
      await until(() => statuses.length === 1, "the missed status");
    });
  }

  test("a page that has never logged in does not wait, although HTTP has no login", MAY_HANG, async (t) => {
    const { client, events } = await open(t, transports.HTTP, -60);
    assert.equal((await client.closed).kind, "token_expired");
    assert.equal(events.count("reconnecting"), 1);
  });

  for (const [name, kind, next] of [
    ["null", "logged_out", () => null],
    ["a block", "user_blocked", (user) => server.run("user", "block", user).then(() => server.sign(user, 600))],
  ]) {
    test(`${name} ends the wait`, MAY_HANG, async (t) => {
      const page = await open(t, transports["a WebSocket"], 10);
      await waits(page);
      page.token = t.mock.fn(() => next(page.user));
      assert.equal((await page.client.closed).kind, kind);
      assert.ok(page.token.mock.callCount() <= 2);
    });
  }

  test("new tokens that are rejected do not end the wait", MAY_HANG, async (t) => {
    const page = await open(t, transports["a WebSocket"], 10);
    await waits(page);
    page.token = t.mock.fn(() => server.sign(page.user, -60));
    await until(() => page.token.mock.callCount() > 3, "four new tokens");
    page.token = () => server.sign(page.user, 600);
    await page.client.connected;
  });

  test("one tab's expired token does not end another tab", MAY_HANG, async (t) => {
    const page = await open(t, transports["a shared connection"], 10);
    const other = await server.connect(t, { servers: page.servers, WebSocket: newTab(), token: await server.sign(page.user, 600) });
    const { statuses } = collect(await other.conversation(page.c).subscribe());
    await waits(page);
    await publish(page.c, "info", "for the other tab");
    await until(() => statuses.length === 1, "the status");
  });
});
