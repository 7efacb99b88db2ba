import assert from "node:assert/strict";
import { test } from "node:test";
import { ServerClock } from "../src/http/clock.ts";

const now = 1_800_000_000_000; // at the server
const lifetime = 600_000;

for (const off of [3_600_000, 599_000, 0, -3_600_000]) {
  test(`a token's remaining time with a clock that is ${off} ms off`, (t) => {
    t.mock.method(Date, "now", () => now + off);
    const clock = new ServerClock();
    clock.read(new Response());
    assert.equal(clock.leftUntil(now + lifetime), undefined);
    clock.read(new Response("", { headers: { Date: new Date(now).toUTCString() } }));
    assert.equal(clock.leftUntil(now + lifetime), lifetime - 500);
  });
}
