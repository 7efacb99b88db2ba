// A skipped step returns what it returned the first time.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { after, before, beforeEach, mock, test } from "node:test";
import { MAY_HANG } from "../until.mjs";
import { jobsOn } from "./job-fixture.mjs";
import { Server } from "./statuswire.mjs";

const fc = createRequire(new URL("../../../client/", import.meta.url))("fast-check");
const warn = mock.method(console, "warn", () => {});
const warnings = () => warn.mock.calls.map((call) => call.arguments[0]).filter((text) => !text.includes("is skipped"));

class Money {
  constructor(cents) {
    this.cents = cents;
  }

  valueOf() {
    return this.cents;
  }
}

let server;
let begin;
before(async () => (begin = await jobsOn((server = await Server.start()))));
after(() => server.close());
beforeEach(() => warn.mock.resetCalls());

/** Returns what the step returns in the second attempt. */
async function retried({ worker, c }, id, result, options) {
  const first = worker.job(c, id, async ({ step }) => {
    assert.equal(await step("Price", () => result, options), result);
    throw new Error("boom");
  }, { onError: () => "Try again." });
  await assert.rejects(first, /boom/);
  let seen;
  await worker.job(c, id, async ({ step }) => void (seen = await step("Price", assert.fail, options)));
  return seen;
}

test("a value keeps its type after a retry", MAY_HANG, async (t) => {
  const world = await begin(t);
  const awkward = [null, undefined, -0, NaN, "\ud800", ["Date", 1], { result_omitted: true }, JSON.parse('{"__proto__":[1]}'), /a+/giu, new URL("https://example.com/a")];
  const bytes = fc.uint8Array().chain((array) => fc.constantFrom(Buffer.from(array), array.buffer));
  // withTypedArray would add the arrays of bigints, which are not restored.
  const numberArrays = ["int8", "uint8", "uint8Clamped", "int16", "uint16", "int32", "uint32", "float32", "float64"].map((type) => fc[`${type}Array`]());
  const values = [fc.boolean(), fc.double(), fc.string({ unit: "binary" }), fc.date({ noInvalidDate: true }), bytes, fc.oneof(...numberArrays), fc.constantFrom(...awkward)];
  const anything = fc.anything({ values, maxDepth: 3, maxKeys: 4, withBigInt: true, withMap: true, withSet: true, withNullPrototype: true });
  const samples = await fc.sample(fc.oneof(anything, fc.array(anything)), { seed: 1, numRuns: 80 });
  for (const [id, value] of [...awkward, ...samples].entries()) assert.deepEqual(await retried(world, id, value), value);
  assert.deepEqual(warnings(), []);
});

test("the JSON of a result has no types, and a skipped job restores them", MAY_HANG, async (t) => {
  const { job, get } = await begin(t);
  const result = { due: new Date(0), note: undefined };
  await job(() => result);
  assert.deepEqual((await get()).result, { due: "1970-01-01T00:00:00.000Z" });
  assert.deepEqual(await job(assert.fail), result);
});

test("the first attempt warns of what cannot be restored", MAY_HANG, async (t) => {
  const { worker, c } = await begin(t);
  const cycle = [];
  cycle.push(cycle);
  for (const [id, result] of [new Money(1), { run() {} }, "x".repeat(40_000), new Uint8Array(200_000), cycle].entries()) {
    await worker.job(c, id, async ({ step }) => void (await step("Price", () => result)));
    assert.match(warnings()[id], new RegExp(`"${id}.Price".*decode`));
  }
});

test("Temporal's values keep their types", MAY_HANG, async (t) => {
  const world = await begin(t);
  const saturday = Temporal.PlainDate.from("2027-01-09");
  const hebrew = saturday.withCalendar("hebrew");
  const values = [
    ...[saturday, hebrew].flatMap((date) => [date, date.toPlainYearMonth(), date.toPlainMonthDay(), date.toPlainDateTime("10:00:00.000000001")]),
    Temporal.PlainTime.from("23:59"),
    Temporal.Instant.fromEpochNanoseconds(-1n),
    Temporal.ZonedDateTime.from("2026-10-25T02:30+01:00[Europe/Berlin]"),
    Temporal.Duration.from({ months: -14, milliseconds: -1_500 }),
  ];
  const restored = await retried(world, "j", values);
  const exactly = (value) => [value.constructor, value.toString(), value.milliseconds];
  assert.deepEqual(restored.map(exactly), values.map(exactly));
  assert.equal(restored[0].dayOfWeek, 6);
  assert.deepEqual(warnings(), []);
});

test("a later attempt gets an error when it uses what cannot be restored", MAY_HANG, async (t) => {
  const world = await begin(t);
  const cycle = [];
  cycle.push(cycle);
  const uses = [(value) => value > 5, (value) => `${value}`, (value) => value.cents, (value) => ({ ...value }), (value) => value instanceof Money];
  for (const [id, result] of [new Money(7), new (class Duration extends Money {})(7), "x".repeat(40_000), cycle].entries()) {
    const restored = await retried(world, id, result);
    for (const use of uses) assert.throws(() => use(restored), new RegExp(`"${id}.Price".*decode`));
  }
  const { due, prices } = await retried(world, "inside", { due: new Date(0), prices: [new Money(7)] });
  assert.deepEqual(due, new Date(0));
  assert.throws(() => prices[0] + 1, /Money.*decode/);
  for (const [id, result] of [prices, prices[0]].entries()) await world.worker.job(world.c, `passed ${id}`, () => result);
  assert.deepEqual([(await world.get("passed 0")).result, (await world.get("passed 1")).result], [[{ cents: 7 }], { cents: 7 }]);
});

test("encode and decode restore any value", MAY_HANG, async (t) => {
  const world = await begin(t);
  const long = "x".repeat(40_000);
  assert.deepEqual(await retried(world, "a", new Money(5), { decode: ({ cents }) => new Money(cents) }), new Money(5));
  assert.equal(await retried(world, "b", long, { encode: async ({ length }) => length, decode: async (length) => "x".repeat(length) }), long);
  assert.deepEqual(warnings(), []);
  await assert.rejects(world.job(({ step }) => step("s", assert.fail, { encode: String })), /together with decode/);
});

test("if the server rejects the types of a result, a later attempt gets no other value", MAY_HANG, async (t) => {
  const world = await begin(t, { fetch: (url, init) => fetch(url, { ...init, body: init.body?.replace("typed_result", "unknown") }) });
  const restored = await retried(world, "j", new Date(0));
  assert.throws(() => `${restored}`, /decode/);
  assert.match(warnings()[0], /"j.Price".*decode/);
});
