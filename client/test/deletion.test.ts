import assert from "node:assert/strict";
import { test } from "node:test";
import { type Event, Recovery, type RecoveryOptions } from "../src/recovery.ts";

const live = (sequence: number): Event<null> => ({
  type: "live",
  live: { category: "info", sequence, last: 0, value: null },
});
const deleted = (upTo: number): Event<null> => ({ type: "deleted", upTo });
const joined = (upTo: number, earlier?: number): Event<null> => ({
  type: "joined",
  id: 1,
  upTo,
  deleted: earlier,
  statuses: [],
  truncated: false,
});
const page = (sequences: readonly number[], upTo?: number): Event<null> => ({
  type: "page",
  id: 1,
  items: sequences.map((sequence) => ({ category: "info", sequence, value: null })),
  nextAfter: Math.max(...sequences),
  more: false,
  deleted: upTo,
});
const from = (after: number): RecoveryOptions => ({ from: { after, seen: {} } });

const cases: [string, RecoveryOptions, Event<null>[], string][] = [
  ["a repeated notice is reported once", {}, [joined(5), deleted(7), deleted(7), live(9), deleted(8)], "deleted 7, 9"],
  [
    "a later notice that covers more is news",
    {},
    [joined(5), deleted(7), live(8), deleted(8)],
    "deleted 7, 8, deleted 8",
  ],
  ["a deletion before the join is no news", {}, [joined(7, 7), deleted(7), live(8)], "8"],
  ["a deletion before the first place is no news", from(9), [page([10], 7)], "10"],
  ["a page reports a deletion before its statuses", from(5), [page([8], 7)], "deleted 7, 8"],
  [
    "deleted statuses that are under way are dropped",
    from(5),
    [live(7), deleted(7), page([6]), live(8)],
    "deleted 7, 8",
  ],
];

for (const [name, options, events, wanted] of cases) {
  test(name, () => {
    const recovery = new Recovery<null>(options);
    const opening: Event<null>[] = [{ type: "connected" }, { type: "subscribed" }];
    const told = [...opening, ...events]
      .flatMap((event) => recovery.handle(event))
      .flatMap((action) => {
        if (action.type === "deleted") return `deleted ${action.upTo}`;
        return action.type === "deliver" ? `${action.item.sequence}` : [];
      });
    assert.equal(told.join(", "), wanted);
  });
}
