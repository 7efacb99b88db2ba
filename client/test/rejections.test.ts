import assert from "node:assert/strict";
import { test } from "node:test";
import { AuthenticationError } from "../src/errors.ts";
import { Rejections } from "../src/rejections.ts";

const expired = new AuthenticationError("token_expired", "token expired");

for (const [name, token] of [
  ["a cached token", "old"],
  ["a cookie", undefined],
]) {
  test(`${name} gets two minutes, not counting outages, and two more after a sleep`, () => {
    const rejections = new Rejections(true, token);
    rejections.waited(119_000, 119_000, true);
    rejections.waited(600_000, 600_000, false);
    assert.ok(rejections.add(token, expired));
    rejections.waited(3_600_000, 1_000, true);
    rejections.waited(119_000, 119_000, true);
    assert.ok(rejections.add(token, expired));
    rejections.waited(1_000, 1_000, true);
    assert.equal(rejections.add(token, expired), false);
  });
}

test("a revocation, a block and a missing cookie are not waited for", () => {
  for (const kind of ["token_revoked", "user_blocked", "no_token"] as const) {
    const rejections = new Rejections(true, "old");
    const error = new AuthenticationError(kind, kind);
    assert.deepEqual([rejections.add("old", error), rejections.add("old", error)], [error, false]);
  }
});
