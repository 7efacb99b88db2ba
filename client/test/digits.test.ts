// A number keeps its digits, and every number that a double holds stays one.

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { parseJson } from "../src/status.ts";

test("a number that a double would change is read as a string", () => {
  const cases: [string, unknown][] = [
    ["1234567890123456789", "1234567890123456789"],
    ["-9007199254740993", "-9007199254740993"],
    ["1152921504606846976", "1152921504606846976"], // a double, which prints other digits
    ["1.000000000000000001", "1.000000000000000001"],
    ["9007199254740992", 2 ** 53],
    ["0.10000000000000001", 0.1],
    ["2.50000000000000000000", 2.5],
    [String.raw`"a\" 1234567890123456789"`, 'a" 1234567890123456789'],
    ['{"step":33.33333333333333333333}', { step: 100 / 3 }],
  ];
  for (const [json, want] of cases) assert.deepEqual(parseJson(`{"a":[${json}]}`), { a: [want] }, json);
  assert.equal(parseJson("{1234567890123456789:1}"), undefined);
});

test("what JavaScript writes is read unchanged", () => {
  const property = fc.property(fc.jsonValue(), fc.double(), (value, number) => {
    const json = JSON.stringify([value, number, "0000000000000000"]);
    assert.deepEqual(parseJson(json), JSON.parse(json));
  });
  fc.assert(property, { seed: 1, numRuns: 1_000 });
});
