import assert from "node:assert/strict";
import { test } from "node:test";
import { AuthenticationError, type ErrorKind, type StatuswireError } from "../src/errors.ts";
import { Rejections } from "../src/rejections.ts";

const rejection = (kind: ErrorKind): StatuswireError => new AuthenticationError(kind, kind);
const expired = rejection("token_expired");
const revoked = rejection("token_revoked");

/** Rejects a new token after each pause, until the client ends. Returns the pauses. */
function pausesUntilEnd(rejections: Rejections, error: StatuswireError): number[] {
  const pauses: number[] = [];
  for (let reason; (reason = rejections.add(`token ${pauses.length}`, error));) {
    const millis = reason.retryAfterMillis ?? 500;
    pauses.push(millis);
    rejections.waited(millis, millis, true);
  }
  return pauses;
}

const sum = (numbers: number[]): number => numbers.reduce((a, b) => a + b, 0);

for (const [name, token] of [
  ["a cached token", "old"],
  ["a cookie", undefined],
]) {
  test(`${name} gets two minutes, not counting outages, and two more after a sleep`, () => {
    const rejections = new Rejections(true);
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

for (const kind of ["token_revoked", "token_signature", "token_bad_claim", "token_expired", "token_refused"] as const) {
  test(`after a login, new tokens that fail with ${kind} get two minutes`, () => {
    const millis = sum(pausesUntilEnd(new Rejections(true), rejection(kind)));
    assert.ok(millis >= 120_000 && millis < 125_000, `${millis}`);
  });
}

test("a block and a missing cookie are not waited for", () => {
  for (const kind of ["user_blocked", "no_token"] as const) {
    const rejections = new Rejections(true);
    const error = rejection(kind);
    assert.deepEqual([rejections.add("old", error), rejections.add("old", error)], [error, false]);
  }
});

test("a revoked token is final when it returns after its second", () => {
  for (const hasLoggedIn of [true, false]) {
    const rejections = new Rejections(hasLoggedIn);
    const reason = rejections.add("same", revoked);
    assert.ok(reason && (reason.retryAfterMillis ?? 0) > 1_000);
    assert.throws(() => rejections.check("same"), revoked);
    assert.equal(rejections.add("same", revoked), false);
  }
});

test("a revoked cookie is final within seconds", () => {
  const rejections = new Rejections(true);
  assert.ok(rejections.add(undefined, revoked));
  rejections.waited(3_000, 3_000, true);
  assert.equal(rejections.add(undefined, revoked), false);
});

test("a first login outlasts the revoked second, and waits for nothing else", () => {
  const millis = sum(pausesUntilEnd(new Rejections(false), revoked));
  assert.ok(millis > 1_000 && millis < 5_000, `${millis}`);
  assert.equal(pausesUntilEnd(new Rejections(false), rejection("token_signature")).length, 1);
});

test("a wrong signature stays below the address's 20 failed logins a minute", () => {
  const perMinute = pausesUntilEnd(new Rejections(true), rejection("token_signature")).length / 2;
  assert.ok(perMinute < 20, `${perMinute}`);
});
