// Paging backwards with the client, against the real server.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { WebSocket } from "ws";
import { httpFallback } from "../../../client/dist/http.js";
import { pagesOf } from "../../../client/dist/stores/pages.js";
import { Site } from "../../../client/dist/stores/site.js";
import { MAY_HANG, until } from "../until.mjs";
import { Server } from "./statuswire.mjs";

/** A WebSocket that never opens. */
class Blocked {
  constructor() {
    setTimeout(() => this.onclose?.({ code: 1006, reason: "" }));
  }

  close() {}
}

const transports = { "a WebSocket": WebSocket, HTTP: httpFallback({ WebSocket: Blocked, patienceMillis: 60_000 }) };
const range = (from, to) => Array.from({ length: to - from }, (_, i) => `${from + i}`);

let server, publish;
before(async () => {
  server = await Server.start();
  publish = await server.publisher();
});
after(() => server.close());

for (const [name, Socket] of Object.entries(transports)) {
  // Over HTTP, a page of 40 takes several responses.
  test(`over ${name}, useHistory loads older statuses until the conversation is deleted`, MAY_HANG, async (t) => {
    const { user, token } = await server.newUser();
    const c = await server.newConversation(user);
    for (const text of range(0, 130)) await publish(c, text % 2 ? "tool" : "engine", text);
    const client = await server.connect(t, { token, WebSocket: Socket, timeoutMillis: 60_000 });
    const site = new Site({ client });
    const [all, open] = [40, 39].map((last) => pagesOf(site, c, { last, pageSize: 40 }));
    for (const store of [all, open]) t.after(store.subscribe(() => {}));
    async function settled(store) {
      await until(() => !store.get().isLoading && !store.get().isLoadingOlder, "a page");
      const { statuses, hasOlder, reason } = store.get();
      return [statuses.map(({ text }) => text), hasOlder, reason?.kind];
    }

    for (const first of [90, 50, 10, 0]) {
      assert.deepEqual(await settled(all), [range(first, 130), first > 0, undefined]);
      all.get().loadOlder();
    }
    const stale = client.conversation(c).history({ last: 1, before: { epoch: "another", sequence: 5 } });
    await assert.rejects(stale.next(), { kind: "ahead_of_stream" });

    await settled(open);
    await server.run("conversation", "delete", c);
    open.get().loadOlder();
    assert.deepEqual(await settled(open), [[], false, "not_theirs"]);
  });
}
