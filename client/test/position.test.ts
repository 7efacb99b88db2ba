import assert from "node:assert/strict";
import { test } from "node:test";
import { commonPosition } from "../src/position.ts";

const subject = "status.c.*";

test("listeners of one subject resume from the lowest position in each category", () => {
  const position = commonPosition(subject, [
    { epoch: "e", after: 3, seen: { engine: 9, constructor: 8 } },
    { epoch: "e", after: 5, seen: { engine: 7, tool: 6 } },
  ]);
  assert.equal(position, '{"epoch":"e","after":3,"seen":{"engine":7,"constructor":5,"tool":3},"highest":9}');
});

test("there is no position without one common epoch, or if it could exceed the server's line limit", () => {
  const place = { epoch: "e", after: 1, seen: {} };
  const seen = Object.fromEntries(Array.from({ length: 38 }, (_, i) => [`category-${i}`, 2]));
  for (const places of [[], [{ after: 1, seen: {} }], [place, { ...place, epoch: "other" }], [{ ...place, seen }]]) {
    assert.equal(commonPosition(subject, places), undefined);
  }
});
