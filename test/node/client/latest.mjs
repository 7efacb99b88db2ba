// `client.latest()` against the real server, over each transport of the client.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { WebSocket } from "ws";
import { httpFallback } from "../../../client/dist/http.js";
import { applyAccess } from "../directory.mjs";
import { MAY_HANG, until } from "../until.mjs";
import { Proxy } from "./proxy.mjs";
import { Server } from "./statuswire.mjs";

const texts = ({ conversations }) => Object.fromEntries([...conversations].map(([id, status]) => [id, status?.text]));
const shows = (feed, expected) => until(() => isDeepStrictEqual(texts(feed), expected), () => `${JSON.stringify(expected)}; there is ${JSON.stringify(texts(feed))}`);

/** A WebSocket that never opens. */
class Blocked {
  constructor() {
    setTimeout(() => this.onclose?.());
  }

  close() {}
}

describe("the latest feed", { concurrency: true }, () => {
  let server;
  let publish;
  before(async () => {
    server = await Server.start(undefined, "limits { latest: 3 }\n");
    publish = await server.publisher();
  });
  after(() => server.close());

  for (const [name, Socket] of Object.entries({ "a WebSocket": WebSocket, HTTP: httpFallback({ WebSocket: Blocked }) })) {
    test(`over ${name} follows statuses and ownership, also across a reconnect`, MAY_HANG, async (t) => {
      const { user } = await server.newUser();
      const [a, b] = [await server.newConversation(user), await server.newConversation("other")];
      await publish(a, "tool", "tool");
      const sequence = await publish(a, "engine", "stored", { metadata: { step: 1 } });
      const network = await Proxy.start(t, server.port);
      const client = await server.connect(t, { servers: network.ws, token: server.tokensOf(user), WebSocket: Socket });
      const [feed, tools] = [await client.latest(), await client.latest(["tool", "info"])];
      assert.deepEqual([texts(feed), texts(tools), feed.truncated], [{ [a]: "stored" }, { [a]: "tool" }, false]);
      const status = feed.conversations.get(a);
      assert.deepEqual([status.conversation, status.category, status.sequence, status.metadata], [a, "engine", sequence, { step: 1 }]);

      await server.conversations.addMember(b, user);
      await applyAccess(client);
      await shows(feed, { [a]: "stored", [b]: undefined });
      await publish(b, "engine", "live");
      await shows(feed, { [a]: "stored", [b]: "live" });
      await shows(tools, { [a]: "tool", [b]: undefined });

      network.cut();
      await publish(a, "engine", "meanwhile");
      await shows(feed, { [a]: "meanwhile", [b]: "live" });
      await server.conversations.removeMember(b, user);
      await applyAccess(client);
      await shows(feed, { [a]: "meanwhile" });

      for (let i = 0; i < 3; i++) await server.newConversation(user);
      await applyAccess(client);
      await until(() => feed.truncated && feed.conversations.size === 3, "the feed to be cut short");
    });
  }
});
