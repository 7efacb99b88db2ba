import assert from "node:assert/strict";
import { test } from "node:test";
import { StatusList } from "../src/stores/list.ts";
import { readStatus, type Status } from "../src/status.ts";

const status = (category: string, sequence: number): Status => readStatus(`status.c.${category}`, sequence, {}, {});
const names = (list: readonly Status[]): string => list.map(({ category, sequence }) => `${category}${sequence}`).join(" ");

function listOf(limit: number, ...statuses: Status[]): StatusList<Status["metadata"]> {
  const list = new StatusList<Status["metadata"]>();
  for (const one of statuses) list.add(one, limit);
  return list;
}

test("a category that was left out for a while comes back in its place", () => {
  const list = listOf(10, status("a", 1), status("a", 4), status("b", 2), status("b", 5), status("b", 3));
  assert.equal(names(list.shown(undefined, 10)), "a1 b2 b3 a4 b5");
});

test("many statuses of one category do not push out the few of another", () => {
  const list = listOf(2, status("error", 1), status("tool", 2), status("tool", 3), status("tool", 4));
  assert.equal(names(list.shown(undefined, 2)), "tool3 tool4");
  assert.equal(names(list.shown(["error"], 2)), "error1");
});

test("what comes while it is held still is counted, and shown when it goes on", () => {
  const list = listOf(10, status("a", 1));
  list.hold(true);
  list.add(status("a", 2), 10);
  list.add(status("b", 3), 10);
  assert.deepEqual([names(list.shown(undefined, 10)), list.unseen(undefined), list.unseen(["b"])], ["a1", 2, 1]);
  list.hold(true); // again
  assert.equal(list.unseen(undefined), 2);
  list.hold(false);
  assert.deepEqual([names(list.shown(undefined, 10)), list.unseen(undefined)], ["a1 a2 b3", 0]);
});

test("deltas displace at most half of the other statuses, and a reload does not replay the dropped ones", () => {
  const deltas = [3, 4, 5, 6].map((sequence) => ({ ...status("tool", sequence), run: "r", append: "answer" }));
  const list = listOf(2, status("tool", 1), status("error", 2), ...deltas);
  assert.equal(names(list.shown(undefined, 2)), "error2 tool6");
  assert.deepEqual([false, true].map((wanted) => names(list.shown(undefined, 2, wanted))), ["tool1 error2", "tool5 tool6"]);
  assert.deepEqual(list.place("e", 2), { epoch: "e", after: 1, seen: { tool: 4, error: 1 } });
  for (const sequence of [7, 8]) list.add(status("tool", sequence), 2);
  assert.equal(names(list.shown(undefined, 2)), "tool7 tool8");
});
