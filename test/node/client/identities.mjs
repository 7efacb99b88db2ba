// Which tabs may share a connection, when `sub` does not name the user.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, test } from "node:test";
import { MAY_HANG, until } from "../until.mjs";
import { Proxy } from "./proxy.mjs";
import { Events, Server } from "./statuswire.mjs";
import { newTab } from "./transports.mjs";

const secret = "a secret of the application, for this test only";
const secretFile = join(mkdtempSync(join(tmpdir(), "statuswire-secret-")), "secret");
let server;
before(async () => {
  writeFileSync(secretFile, secret, { mode: 0o600 });
  const issuer = `{ issuer: app, algorithms: HS256, secret_files: ["${secretFile}"], user_claim: uid }`;
  server = await Server.start(undefined, `token { issuers: [${issuer}] }\n`);
});
after(() => {
  rmSync(dirname(secretFile), { recursive: true });
  return server.close();
});

const sign = (claims, seconds = 600) => server.sign("application", seconds, { iss: "app", ...server.conversations.claimsOf(claims.uid), ...claims }, secret);

async function openSite(t) {
  const network = await Proxy.start(t, server.port);
  const events = new Events();
  const open = (token) => server.connect(t, { servers: network.ws, WebSocket: newTab(), token, onEvent: events.add });
  return { network, events, open };
}

describe("shared tabs", { concurrency: true }, () => {
  test("a tab does not get the connection of another user with the same sub", MAY_HANG, async (t) => {
    const { open } = await openSite(t);
    const diary = await server.newConversation("alice");
    const alice = await open(await sign({ uid: "alice" }));
    const bob = await open(await sign({ uid: "bob" }));
    await alice.conversation(diary).subscribe();
    await assert.rejects(bob.conversation(diary).subscribe(), { kind: "not_theirs" });
  });

  test("a user's tokens share a connection only if their claims are equal", MAY_HANG, async (t) => {
    const { network, open } = await openSite(t);
    await open(await sign({ uid: "carol", rooms: ["a"] }));
    await open(await sign({ rooms: ["a"], uid: "carol", iat: 1 }, 900));
    assert.equal(network.connections, 1);
    await open(await sign({ uid: "carol", rooms: ["a", "b"] }));
    assert.equal(network.connections, 2);
  });

  test("a tab whose renewed token has other claims leaves the connection", MAY_HANG, async (t) => {
    const { network, events, open } = await openSite(t);
    await open(await sign({ uid: "dan" }));
    const tokens = [await sign({ uid: "dan" }, 10)];
    await open(() => tokens.pop() ?? sign({ uid: "dan", rooms: ["a"] }));
    await until(() => events.count("connected") + events.count("token") === 3, "the renewal");
    assert.deepEqual([network.open, events.count("disconnected")], [2, 1]);
  });

  test("a connection whose only tab has changed its claims takes no other tab", MAY_HANG, async (t) => {
    const { network, events, open } = await openSite(t);
    const first = await open(await sign({ uid: "eve" }));
    await first.request("gateway.token", await sign({ uid: "eve", rooms: ["a"] }));
    await open(await sign({ uid: "eve" }));
    assert.deepEqual([network.open, events.count("disconnected")], [2, 0]);
  });

  test("the rejection of one tab's token does not end a tab with another token", MAY_HANG, async (t) => {
    const { open } = await openSite(t);
    const good = await sign({ uid: "fay" });
    const [rejected, accepted] = await Promise.allSettled([open(good.replace(/[^.]+$/, "A".repeat(43))), open(good)]);
    assert.equal(rejected.reason?.kind, "token_signature");
    assert.equal(accepted.value?.state, "connected");
  });
});
