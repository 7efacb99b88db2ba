// How the server's codes become typed errors.

import assert from "node:assert/strict";
import { test } from "node:test";
import { againOf } from "../src/context.ts";
import {
  AccessError,
  AuthenticationError,
  ConnectionError,
  type ErrorKind,
  LimitError,
  type LimitName,
  RequestError,
  StatuswireError,
  UnavailableError,
} from "../src/errors.ts";
import { answerError, closeError, loginError, noAnswer, permissionError, upgradeError } from "../src/refusal.ts";

const refusedSub = (reason: string): StatuswireError => permissionError(`Permissions Violation for Subscription to "status.c1.engine": ${reason}`);

test("the code decides, whatever the text says, and is taken out of the message", () => {
  const cases: [StatuswireError | undefined, ErrorKind, string, string, number?][] = [
    [refusedSub("token expired [too_many_grant_changes retry_after=7]"), "limited", "too_many_grant_changes", "token expired", 7_000],
    [refusedSub('[not_theirs] conversation "c1" is not found or not yours'), "not_theirs", "not_theirs", 'conversation "c1" is not found or not yours'],
    [refusedSub("it has ended [access_ended]: the subscription has ended"), "access_ended", "access_ended", "it has ended"],
    [loginError("Authorization Violation: no (see [no_token]) [user_blocked]"), "user_blocked", "user_blocked", "no (see [no_token])"],
    [closeError(1001, "grant expired [kicked]"), "ended_by_operator", "kicked", "grant expired"],
    [closeError(1008, "bad [protocol]", "Unknown Protocol Operation"), "protocol", "protocol", "Unknown Protocol Operation"],
    [answerError({ error: { code: 429, description: "x", reason: "too_many_failed_logins", retry_after: 3 } }), "limited", "too_many_failed_logins", "x", 3_000],
    [upgradeError("ws://a", 503, { error: { description: "x", reason: "overloaded" } }, 5_000), "overloaded", "overloaded", "x", 5_000],
  ];
  for (const [error, kind, code, message, wait] of cases) assert.deepEqual([error?.kind, error?.code, error?.message, error?.retryAfterMillis], [kind, code, message, wait]);
});

test("an unknown code, or none, is a plain refusal whatever the text says", () => {
  assert.equal(loginError("Authorization Violation: token expired [brand_new]").kind, "token_refused");
  assert.equal(refusedSub("this connection has 10 categories of 10").kind, "refused");
  assert.deepEqual([refusedSub("no [brand_new]").kind, refusedSub("no [brand_new]").code], ["refused", "brand_new"]);
});

test("closes of nats-server and of the client itself are known without a code", () => {
  assert.equal(closeError(1009, "", "Maximum Payload Violation").kind, "too_large");
  assert.equal(closeError(1009, "Maximum Control Line Exceeded").kind, "too_large");
  assert.equal(closeError(1006, noAnswer).kind, "no_answer");
});

test("a failed upgrade that the server does not explain blames what is in between", () => {
  assert.equal(upgradeError("ws://a", 400, { error: { code: 400, description: "conversation id", reason: "bad_request" } }, undefined).kind, "websocket_blocked");
  assert.match(upgradeError("ws://a", 404, undefined, undefined).message, /ws:\/\/a.*not a Statuswire server \(HTTP 404\)/);
});

test("the classes are what one tells apart", () => {
  const permission = (reason: string): StatuswireError => permissionError(`Permissions Violation for Subscription to "status.c1.engine": ${reason}`);
  const cases: [StatuswireError | undefined, abstract new (...args: never[]) => StatuswireError, ErrorKind][] = [
    [permission('[not_theirs] conversation "c1" is not found or not yours'), AccessError, "not_theirs"],
    [permission('your access to conversation "c1" has ended [access_ended]: the subscription has ended'), AccessError, "access_ended"],
    [permission("this connection has 10 categories of 10: unsubscribe from one first [too_many_categories]"), LimitError, "limited"],
    [permission("the service is not available just now: try again [unavailable]"), UnavailableError, "unavailable"],
    [permission("something that is new"), RequestError, "refused"],
    [permissionError('Permissions Violation for Subscription to "status.>"'), RequestError, "not_served"],
    [loginError("Authorization Violation: token expired: get a fresh one [token_expired]"), AuthenticationError, "token_expired"],
    [loginError("Authorization Violation"), AuthenticationError, "token_refused"],
    [closeError(1000, "grant expired: reconnect with a fresh token [expired]"), ConnectionError, "grant_expired"],
    [closeError(1008, "authorization violation", "Authorization Violation: no token: put it there [no_token]"), AuthenticationError, "no_token"],
    [closeError(1008, "NATS protocol violation", "Unknown Protocol Operation"), ConnectionError, "protocol"],
    [closeError(1013, "this user has 20 connections, which is the limit: close one first [too_many_connections_per_user]"), LimitError, "limited"],
    [answerError({ error: { code: 404, err_code: 20102, description: "x" } }), AccessError, "not_theirs"],
    [answerError({ error: { code: 503, description: "x" } }), UnavailableError, "unavailable"],
    [answerError({ error: { code: 418, err_code: 29999, description: "new" } }), RequestError, "refused"],
  ];
  for (const [error, type, kind] of cases) {
    assert.ok(error instanceof type, `${error?.name} ${error?.message}`);
    assert.equal(error?.kind, kind);
    assert.equal(error?.name, type.name);
  }
});

test("a limit has its name and the time to wait", () => {
  const cases: [string, LimitName, number | undefined][] = [
    ["more than 30 subscription changes within a minute: try again in 12 s [too_many_subscription_changes retry_after=12]", "subscription_changes", 12_000],
    ["more than 120 grant changes within a minute: try again in 12 s [too_many_grant_changes retry_after=12]", "grant_changes", 12_000],
    ["it covers 2 more categories, and this connection has 10 of 10: subscribe to single ones, or unsubscribe first [too_many_categories]", "categories", undefined],
    ["this connection has 64 subscriptions, which is its limit: unsubscribe from one first [too_many_subscriptions]", "subscriptions", undefined],
    ["64 requests wait for an answer, which is the limit: wait for one first [too_many_requests]", "requests", undefined],
  ];
  for (const [reason, limit, wait] of cases) {
    const error = permissionError(`Permissions Violation for Publish to "edge.c1.join": ${reason}`);
    assert.ok(error instanceof LimitError, reason);
    assert.deepEqual([error.limit, error.retryAfterMillis], [limit, wait]);
  }
  const logins = closeError(1013, "20 failed logins from this address within a minute, which is the limit: try again in 42 s [too_many_failed_logins retry_after=42]");
  assert.equal(logins.retryAfterMillis, 42_000);
});

test("what passes is tried again, a limit only for what was there before, the rest never", () => {
  assert.equal(againOf(new UnavailableError("unavailable", "")), "always");
  assert.equal(againOf(new ConnectionError("connection_lost", "")), "always");
  assert.equal(againOf(new LimitError("histories", "")), "always");
  assert.equal(againOf(new LimitError("categories", "")), "restoring");
  assert.equal(againOf(new AccessError("not_theirs", "")), "never");
  assert.equal(againOf(new RequestError("bad_request", "")), "never");
});

test("an answer without an error has none", () => {
  for (const answer of [undefined, null, 7, {}, { error: "x" }, { conversation: "c1" }]) assert.equal(answerError(answer), undefined);
});
