import assert from "node:assert/strict";
import { test } from "node:test";
import { addressOf, linkedRun, readWatched, webSocketUrl } from "../src/address.ts";
import { publishCommand } from "../src/command.ts";
import { parseDemo } from "../src/demo.ts";

for (const [page, want] of [
  ["http://127.0.0.1:8080/", "ws://127.0.0.1:8080/ws"],
  ["https://status.example/", "wss://status.example/ws"],
  ["https://example.com/tools/status/?a=1#b", "wss://example.com/tools/status/ws"],
] as const) {
  test(`the WebSocket of ${page} is ${want}`, () => assert.equal(webSocketUrl(page), want));
}

test("the page's address says what is watched, and is read again", () => {
  const watched = { conversation: "build-42", user: "alice" };
  const address = addressOf("https://example.com/status/?conversation=old&user=bob#timeline", watched);
  assert.equal(address, "https://example.com/status/?conversation=build-42&user=alice");
  assert.deepEqual(readWatched(address), watched);
  assert.equal(addressOf("http://127.0.0.1:8080/", { conversation: "demo", user: "" }), "http://127.0.0.1:8080/?conversation=demo");
  assert.deepEqual(readWatched("http://127.0.0.1:8080/"), { conversation: "", user: "" });
});

test("a linked run stays in the address while its conversation does", () => {
  const page = addressOf("http://127.0.0.1:8080/", { conversation: "demo", user: "" }, "a&b");
  assert.equal(linkedRun(addressOf(page, { conversation: "demo", user: "alice" })), "a&b");
  assert.equal(linkedRun(addressOf(page, { conversation: "other", user: "" })), "");
});

test("the command to publish names the server's own folder, and waits for the answer", () => {
  assert.equal(publishCommand("c1", "/srv/data"), `XDG_CONFIG_HOME=/srv/data nats --context service pub -J status.c1.info '{"text":"hello"}'`);
  assert.match(publishCommand("c1", "/home/my user's/data"), /^XDG_CONFIG_HOME='\/home\/my user'\\''s\/data' /);
  assert.match(publishCommand("c1", ""), /^XDG_CONFIG_HOME=DIR /);
});

test("demo users are read, and odd ones left out", () => {
  const { users, data } = parseDemo({ users: [{ user: "alice", token: "t", conversations: ["demo", 7] }, { user: "x" }, null], data: "/srv" });
  assert.deepEqual(users, [{ user: "alice", token: "t", conversations: ["demo"] }]);
  assert.equal(data, "/srv");
  assert.deepEqual(parseDemo("nothing"), { users: [], data: "", consoleUrl: "", tokenFile: "" });
  assert.equal(parseDemo({ console: "javascript:void 0" }).consoleUrl, "");
});
