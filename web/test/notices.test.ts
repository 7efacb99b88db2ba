import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyModel, type Event, type Link, type Model, type Reason, update } from "../src/model.ts";
import { noticesOf } from "../src/notices.ts";

const origin = "https://page.example";
const run = (...events: readonly Event[]): Model => events.reduce(update, emptyModel);
const because = (kind: Reason["kind"], more: Partial<Reason> = {}): Reason => ({ kind, message: `this is ${kind}`, retryAfterMillis: undefined, ...more });
const link = (state: Link["state"], reason?: Reason, nextAt?: number): Event => ({ type: "link", link: { state, reason, nextAt }, at: 0 });
const tooMany = because("limited", { limit: "subscription_changes", retryAfterMillis: 58_000 });

test("a limit that passes is one notice, which counts down and goes by itself", () => {
  const held = run({ type: "trouble", reason: tooMany, isFinal: false, at: 0, againAt: 58_000 });
  const again = update(held, { type: "trouble", reason: tooMany, isFinal: false, at: 0, againAt: 59_000 });
  assert.equal(noticesOf(held, 500, origin).conversation, null, "it may be over in a moment");
  assert.match(noticesOf(held, 1_000, origin).conversation?.next ?? "", /in 57 s/);
  assert.match(noticesOf(held, 57_500, origin).conversation?.next ?? "", /in 1 s/);
  assert.match(noticesOf(again, 57_500, origin).conversation?.next ?? "", /in 2 s/);
  assert.equal(noticesOf(update(again, { type: "following" }), 59_000, origin).conversation, null);
});

test("a connection that is back within a second is not worth a notice", () => {
  const model = run(link("connected"), link("reconnecting", because("connection_lost"), 5_000));
  assert.equal(noticesOf(model, 900, origin).link, null);
  assert.match(noticesOf(model, 1_100, origin).link?.next ?? "", /in 4 s/);
  assert.equal(noticesOf(update(model, link("connected")), 2_000, origin).link, null);
});

// What is so, and what somebody can do about it.
for (const [name, state, reason, title, text, action] of [
  ["a restart", "reconnecting", because("server_stopping"), /restarting/, /Nothing is lost/, "connect"],
  ["a server that is away", "reconnecting", because("connect_failed"), /not responding/, /Nothing is lost/, "connect"],
  ["a device without a network", "offline", because("offline"), /offline/, /Nothing is lost/, undefined],
  ["a page that wakes up", "checking", undefined, /Checking the connection/, /suspended/, undefined],
  ["an expired token", "refused", because("token_expired"), /expired/, /new token/, "token"],
  ["a token that is none", "refused", because("token_malformed"), /token was rejected/i, /This is token_malformed\./, "token"],
  ["a blocked user", "refused", because("user_blocked"), /blocked/, /This is user_blocked\./, undefined],
  ["a foreign origin", "refused", because("origin_not_allowed"), /does not allow connections from this origin/, /add https:\/\/page\.example to allowed_origins/, "connect"],
  ["one tab too many", "connecting", because("limited", { limit: "connections_per_user" }), /Too many tabs/, /Close one/, "connect"],
  ["a server that says when to come again", "connecting", because("overloaded", { retryAfterMillis: 9_000 }), /Not connected/, /overloaded/, undefined],
  ["a proxy that lets no WebSocket pass", "connecting", because("websocket_blocked"), /blocked/, /proxy/, "connect"],
] as const) {
  test(`${name} is told in words, with what helps`, () => {
    const notice = noticesOf(run(link(state, reason)), 60_000, origin).link;
    assert.match(notice?.title ?? "", title);
    assert.match(notice?.text ?? "", text);
    assert.equal(notice?.action, action);
    assert.equal(notice?.tone, state === "refused" ? "stop" : "wait");
  });
}

for (const state of ["idle", "connected", "closed"] as const) {
  test(`a connection that is ${state} needs no notice`, () => assert.equal(noticesOf(run(link(state)), 60_000, origin).link, null));
}

test("a conversation that is not there, or was taken away, offers to choose another", () => {
  for (const kind of ["not_theirs", "access_ended"] as const) {
    const model = run({ type: "opening", conversation: "c1", isOtherUser: false }, { type: "trouble", reason: because(kind), isFinal: true, at: 0, againAt: undefined });
    const notice = noticesOf(model, 0, origin).conversation;
    assert.match(notice?.title ?? "", /“c1”/);
    assert.deepEqual([notice?.tone, notice?.action, notice?.next], ["stop", "conversation", ""]);
  }
});
