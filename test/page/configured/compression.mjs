// Clients with and without permessage-deflate on one subject, each behind a relay that counts bytes.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createRequire } from "node:module";
import { connect, createServer } from "node:net";
import { test } from "node:test";
import { newConversation, newUser, startService, ws } from "../../node/server.mjs";
import { until } from "../../node/until.mjs";
import { http, launch } from "../chromium.mjs";

const WebSocket = createRequire(new URL("../../node/", import.meta.url))("ws");

async function countingRelay(t) {
  const relay = { bytes: 0 };
  const server = createServer((client) => {
    const upstream = connect(Number(new URL(ws).port), "127.0.0.1");
    upstream.on("data", (data) => (relay.bytes += data.length)).on("error", () => client.destroy());
    client.on("error", () => upstream.destroy()).pipe(upstream).pipe(client);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => void server.close());
  relay.url = `ws://127.0.0.1:${server.address().port}`;
  return relay;
}

test("live statuses and history arrive compressed for clients that offer it", async (t) => {
  const { user, token } = await newUser();
  const conversation = await newConversation(user);
  const hello = (sid) =>
    `CONNECT ${JSON.stringify({ auth_token: token, headers: true })}\r\nSUB status.${conversation}.* ${sid}\r\nSUB _INBOX.a 9\r\nPING\r\n`;
  // Before any socket opens: the server allows only a few seconds for CONNECT.
  const browser = await launch();
  t.after(() => browser.close());
  const page = await browser.newPage();
  await page.goto(`${http}/readyz`);
  const clients = [];
  for (const compressed of [true, false]) {
    const relay = await countingRelay(t);
    const socket = new WebSocket(relay.url, { perMessageDeflate: compressed && { threshold: 0 } });
    t.after(() => socket.terminate());
    let received = "";
    socket.on("message", (data) => (received += data));
    await once(socket, "open");
    socket.send(hello(clients.length));
    clients.push({ name: `ws, compressed: ${compressed}`, compressed, relay, send: (text) => socket.send(text), received: () => received });
  }
  const relay = await countingRelay(t);
  await page.evaluate(async ([url, greeting]) => {
    window.received = "";
    window.socket = Object.assign(new window.WebSocket(url), { binaryType: "arraybuffer" });
    window.socket.addEventListener("message", ({ data }) => (window.received += new TextDecoder().decode(data)));
    await new Promise((resolve, reject) => Object.assign(window.socket, { onopen: resolve, onerror: reject }));
    window.socket.send(greeting);
  }, [relay.url, hello(clients.length)]);
  clients.push({
    name: "Chromium", compressed: true, relay,
    send: (text) => page.evaluate((sent) => window.socket.send(sent), text),
    received: () => page.evaluate(() => window.received),
  });

  const text = "Größe: step done. ".repeat(200);
  const expect = async (client, part, count) =>
    until(async () => (await client.received()).split(part).length > count, async () => `${client.name}: ${await client.received()}`);
  const expectStatus = async (client, count) => {
    await expect(client, text, count);
    const { bytes } = client.relay;
    assert.ok(client.compressed ? bytes < text.length / 3 : bytes > text.length, `${client.name} received ${bytes} bytes`);
    client.relay.bytes = 0;
  };
  for (const client of clients) {
    await expect(client, "PONG", 1);
    client.relay.bytes = 0;
  }
  const service = await startService();
  t.after(() => service.close());
  await service.publish(conversation, "engine", text);
  for (const client of clients) {
    await expectStatus(client, 1);
    await client.send(`PUB edge.${conversation}.history _INBOX.a 2\r\n{}\r\n`);
    await expectStatus(client, 2);
  }
});
