import assert from "node:assert/strict";
import { test } from "node:test";
import type { Status } from "@statuswire/client";
import { emptyModel, type Event, heldBack, isFollowed, type Link, type Model, shownTimeline, update } from "../src/model.ts";
import { timelineLimit } from "../src/timeline.ts";
import { status } from "./status.ts";

const run = (start: Model, ...events: readonly Event[]): Model => events.reduce(update, start);
const opening = (conversation: string, isOtherUser = false): Event => ({ type: "opening", conversation, isOtherUser });
const joined = (...on: readonly string[]): Event => ({ type: "joined", categories: ["engine", "tool"], on });
const came = (one: Status): Event => ({ type: "status", status: one, at: new Date(0) });
const texts = (model: Model): string[] => shownTimeline(model).entries.map((entry) => entry.status.text);
const link = (state: Link["state"]): Event => ({ type: "link", link: { state, reason: undefined, nextAt: undefined }, at: 1 });
const watched = run(emptyModel, link("connected"), opening("c1"), joined("engine", "tool"));

test("statuses are drawn newest first, and the last one of each category is known", () => {
  const model = run(watched, came(status("engine", 1)), came(status("tool", 2)), came(status("engine", 3)));
  assert.deepEqual(texts(model), ["engine 3", "tool 2", "engine 1"]);
  assert.equal(model.latest.get("engine")?.status.sequence, 3);
});

test("what a category begins with again is drawn once", () => {
  assert.deepEqual(texts(run(watched, came(status("engine", 1)), came(status("engine", 1)))), ["engine 1"]);
});

test("a category that is off draws nothing, whatever still comes of it", () => {
  const model = run(watched, { type: "category", name: "tool", on: false }, came(status("tool", 1)));
  assert.deepEqual(texts(model), []);
});

test("data that began anew is drawn from its first sequence on, and says so", () => {
  const model = run(watched, came(status("engine", 9)), { type: "truncated", reason: "reset" }, came(status("engine", 1)), came(status("engine", 2)));
  assert.deepEqual(model.timeline.entries.map(({ status: { sequence }, gap }) => [sequence, gap]), [[2, null], [1, "reset"], [9, null]]);
});

test("the timeline never grows beyond its bound", () => {
  const model = run(watched, ...Array.from({ length: timelineLimit + 50 }, (_, i) => came(status("engine", i + 1))));
  assert.equal(model.timeline.entries.length, timelineLimit);
  assert.equal(model.timeline.added, timelineLimit + 50);
  assert.equal(model.categories[0]?.count, timelineLimit + 50);
});

test("a refused category is off, with its reason, and wanted again has none", () => {
  const refused = run(watched, { type: "category refused", name: "engine", reason: "Ten are enough." });
  assert.deepEqual(refused.categories.map(({ state, reason }) => [state, reason]), [["refused", "Ten are enough."], ["on", ""]]);
  const again = run(refused, { type: "category", name: "engine", on: true });
  assert.deepEqual([again.categories[0]?.state, again.categories[0]?.reason], ["on", ""]);
});

test("another conversation starts empty, and the same one goes on", () => {
  const before = run(watched, came(status("engine", 9)));
  assert.deepEqual(texts(run(before, opening("c1"))), ["engine 9"]);
  assert.deepEqual(texts(run(before, opening("c2"), joined("engine"), came(status("engine", 1)))), ["engine 1"]);
});

test("another user sees nothing of what the last one saw", () => {
  const model = run(watched, came(status("engine", 1)), opening("c1", true));
  assert.deepEqual([texts(model), model.latest.size, model.categories.length], [[], 0, 0]);
});

test("a pause holds the timeline and counts what comes meanwhile", () => {
  const paused = run(watched, came(status("engine", 1)), { type: "pause", on: true }, came(status("engine", 2)));
  assert.deepEqual(texts(paused), ["engine 1"]);
  assert.equal(heldBack(paused), 1);
  assert.deepEqual(texts(run(paused, { type: "pause", on: false })), ["engine 2", "engine 1"]);
});

test("a conversation is followed over reconnects, and not after its end or the connection's", () => {
  assert.equal(isFollowed(run(watched, link("reconnecting"))), true);
  assert.equal(isFollowed(run(watched, link("closed"))), false);
  const reason = { kind: "access_ended", message: "it has ended", retryAfterMillis: undefined } as const;
  assert.equal(isFollowed(run(watched, { type: "trouble", reason, isFinal: true, at: 0, againAt: undefined })), false);
});

test("a category may carry the name of an object's own property", () => {
  const model = run(watched, { type: "joined", categories: ["constructor"], on: ["constructor"] }, came(status("constructor", 1)));
  assert.equal(model.latest.get("constructor")?.status.sequence, 1);
});

test("a deleted run leaves the timeline, also a paused one, and the board", () => {
  const statuses = [status("engine", 1), status("engine", 2, { run: "r" }), status("tool", 3, { run: "r" }), status("engine", 4, { run: "r" })];
  const deleted: Event = { type: "run deleted", by: status("workflow", 5, { run: "r" }) };
  const paused = run(watched, ...statuses.map(came), { type: "pause", on: true }, deleted);
  assert.deepEqual([texts(paused), texts(run(paused, { type: "pause", on: false }))], [["engine 1"], ["engine 1"]]);
  assert.deepEqual([...paused.latest.values()].map((entry) => entry.status.text), ["engine 1"]);
  assert.deepEqual(texts(run(watched, came(status("tool", 6, { run: "r" })), deleted)), ["tool 6"], "a later run may have the same id");
});
