import assert from "node:assert/strict";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import { whyNotOpened, withSlash } from "../src/upgrade.ts";

/** A server that answers so; its address as a WebSocket's. */
async function serve(t: TestContext, answer: RequestListener): Promise<string> {
  const server = createServer(answer);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  return `ws://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const { signal } = new AbortController();

test("the reason is asked for where the WebSocket is, and has the seconds to wait", async (t) => {
  const paths: (string | undefined)[] = [];
  const url = await serve(t, ({ url }, response) => {
    paths.push(url);
    response.writeHead(503, { "Retry-After": "2" }).end('{"error":{"code":503,"err_code":20030,"description":"the server is stopping: try again","reason":"server_stopping"}}');
  });
  for (const path of ["/", "/ws", "/live/", "/live/ws?x=1"]) {
    const { kind, retryAfterMillis } = await whyNotOpened(url + path, 5_000, signal);
    assert.deepEqual([kind, retryAfterMillis], ["server_stopping", 2_000]);
  }
  const asked = "/v1/conversations/~/events";
  assert.deepEqual(paths, [asked, asked, `/live${asked}`, `/live${asked}`]);
});

test("a page whose own server refuses its origin hears of it, though no GET there names one", async (t) => {
  const url = await serve(t, ({ method }, response) => {
    const [code, reason] = method === "GET" ? [400, "bad_conversation"] : [403, "origin_not_allowed"];
    response.writeHead(code).end(JSON.stringify({ error: { code, description: "refused", reason } }));
  });
  assert.equal((await whyNotOpened(url, 5_000, signal)).kind, "origin_not_allowed");
});

test("what answers without end is left", { timeout: 10_000 }, async (t) => {
  let left = (): void => {};
  const isLeft = new Promise<void>((resolve) => (left = resolve));
  const url = await serve(t, (_, response) => {
    response.on("close", left);
    response.write("and so on");
  });
  assert.equal((await whyNotOpened(url, 200, signal)).kind, "connect_failed");
  await isLeft;
});

test("nothing is asked when the client has been closed", async (t) => {
  const url = await serve(t, () => assert.fail("it was asked"));
  assert.equal((await whyNotOpened(url, 5_000, AbortSignal.abort())).kind, "connect_failed");
});

test("only a proxy's prefix gets a last slash", () => {
  for (const path of ["/", "/ws", "/a/", "/a/ws?x=1", "/?x=/y"]) assert.equal(withSlash(`wss://host${path}`), `wss://host${path}`);
  assert.equal(withSlash("wss://host/a/news"), "wss://host/a/news/");
  assert.equal(withSlash("wss://host/status?x=/"), "wss://host/status/?x=/");
});
