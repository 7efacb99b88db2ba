// A page with the npm phoenix client whose every reconnect goes to the next node of a cluster.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";
import { Socket } from "phoenix-1.8";
import { until } from "../../node/until.mjs";

const WebSocket = createRequire(new URL("../../node/", import.meta.url))("ws");
const nodes = process.env.NODES.split(" ");
const secret = readFileSync(process.env.SECRET_FILE, "utf8").trim();

function shortToken() {
  const parts = [{ alg: "HS256", typ: "JWT" }, { sub: "alice", exp: Math.floor(Date.now() / 1000) + 3 }];
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${createHmac("sha256", secret).update(signed).digest("base64url")}`;
}

async function publish(text) {
  const reply = await fetch(`${nodes[0]}/v1/conversations/c1/statuses`, {
    method: "POST",
    headers: { authorization: `Bearer ${process.env.SERVICE_TOKEN}`, "content-type": "application/json" },
    body: JSON.stringify({ category: "tool", text, id: text }),
  });
  await reply.text();
  return reply.ok;
}

test("a page that subscribes once gets every status on every node", async (t) => {
  let joins = 0;
  class NextNode extends WebSocket {
    constructor(url, protocols) {
      super(url.replace(nodes[0], nodes[joins % nodes.length]), protocols);
    }
  }
  const socket = new Socket(`${nodes[0]}/socket`, { transport: NextNode, authToken: shortToken });
  socket.connect();
  t.after(() => socket.disconnect());
  const channel = socket.channel("status:c1", {});
  const received = [];
  channel.on("status_update", ({ text }) => received.push(text));
  channel.join().receive("ok", () => joins++);
  await new Promise((resolve, reject) => {
    channel.push("subscribe_categories", { categories: ["tool"] }).receive("ok", resolve).receive("timeout", reject);
  });

  const sent = [];
  const visitedAll = () => joins > nodes.length;
  while (!visitedAll()) {
    const text = String(sent.length);
    if (await publish(text)) sent.push(text);
  }
  await until(() => received.includes(sent.at(-1)), "the last status");
  assert.deepEqual(received, sent);
});
