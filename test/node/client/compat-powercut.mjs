// Run by test/compat: the client in STATUSWIRE_CLIENT across a simulated power cut.
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { WebSocket } from "ws";
import { Proxy } from "./proxy.mjs";
import { Server } from "./statuswire.mjs";
import { until } from "../until.mjs";

const statuswire = await import(pathToFileURL(process.env.STATUSWIRE_CLIENT));
const numbered = (word, length) => Array.from({ length }, (_, i) => `${word} ${i}`);

test("a power cut is reported, and a kill is not", { timeout: 180_000 }, async (t) => {
  const server = await Server.start(t);
  const proxy = await Proxy.start(t, server.port);
  const { user, token } = await server.newUser();
  const id = await server.newConversation(user);
  const client = await statuswire.connect({ servers: proxy.ws, token, WebSocket, timeoutMillis: 60_000, reconnect: { firstMillis: 50, lastMillis: 200 } });
  t.after(() => client.close());
  const story = [];
  await client.conversation(id).subscribe({ onStatus: ({ text }) => void story.push(text), onTruncated: ({ reason }) => void story.push(reason) });

  async function deliver(texts) {
    const publish = await server.publisher();
    for (const text of texts) await publish(id, "engine", text);
    proxy.refuse(false);
    await until(() => story.includes(texts.at(-1)), () => `${texts.at(-1)}; got ${story}`);
  }
  async function restart(damage) {
    proxy.refuse(true);
    await server.kill();
    await damage?.();
    await server.launch();
  }

  const [lost, later] = [numbered("lost", 5), numbered("later", 7)];
  await deliver(["synced"]);
  const cut = await server.losingLaterStatuses();
  await deliver(lost);
  await restart(cut);
  await deliver(later);
  await restart();
  await deliver(["next"]);
  await restart();
  await deliver(["last"]);
  assert.deepEqual(story, ["synced", ...lost, "reset", "synced", ...later, "next", "last"]);
});
