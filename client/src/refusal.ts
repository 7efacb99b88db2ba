// Turns the server's refusals into typed errors, by their codes (docs/reference/errors.md).

import {
  AccessError,
  AuthenticationError,
  ConnectionError,
  type ErrorDetails,
  type ErrorKind,
  LimitError,
  type LimitName,
  RequestError,
  StatuswireError,
  UnavailableError,
} from "./errors.ts";
import { fieldsOf, isObject } from "./status.ts";

type Make = (message: string, details: ErrorDetails) => StatuswireError;
/** The server's code, and the error. */
type Rule = readonly [code: string, make: Make];

type ErrorClass = new (kind: ErrorKind, message: string, details: ErrorDetails) => StatuswireError;

const maker = (Class: ErrorClass, kind: ErrorKind, fixed?: ErrorDetails): Make => (message, details) => new Class(kind, message, { ...details, ...fixed });
const limited = (name: LimitName): Make => (message, details) => new LimitError(name, message, details);

/** Rules for one class of error. The code is the same as the kind, unless it is given. */
const rulesOf = (Class: ErrorClass) => (kind: ErrorKind, code: string = kind, fixed?: ErrorDetails): Rule => [code, maker(Class, kind, fixed)];

const access = rulesOf(AccessError);
const token = rulesOf(AuthenticationError);
const request = rulesOf(RequestError);
const unavailable = rulesOf(UnavailableError);
const connection = rulesOf(ConnectionError);
const limit = (name: LimitName): Rule => [`too_many_${name}`, limited(name)];

const notAvailable = unavailable("unavailable");
const serverStopping = connection("server_stopping");
const grantChanges = limit("grant_changes");
const failedLogins = limit("failed_logins");

/** Reasons of a login. */
const loginRules: readonly Rule[] = [
  token("no_token"),
  token("token_too_long"),
  token("token_malformed"),
  token("token_algorithm"),
  token("token_signature"),
  token("token_type"),
  token("token_bad_claim"),
  token("token_expired"),
  token("token_revoked"),
  token("user_blocked"),
  token("token_not_yet_valid", undefined, { retryable: true }),
  token("token_no_expiry"),
  token("token_no_user"),
  token("token_bad_user"),
  token("token_issuer"),
  token("token_audience"),
  token("token_other_user"),
  connection("protocol"),
  request("bad_conversation"),
  access("not_theirs"),
  grantChanges,
  failedLogins,
];

/** Reasons after `Permissions Violation for … to "…": `. */
const permissionRules: readonly Rule[] = [
  access("access_ended"),
  limit("categories"),
  limit("subscription_changes"),
  limit("subscriptions"),
  limit("conversations"),
  limit("requests"),
  request("not_served"),
  request("bad_category"),
  request("bad_queue"),
  unavailable("ahead_of_stream", "stream_reset"),
  unavailable("statuses_missing"),
  notAvailable,
  ...loginRules,
];

/** Reasons of a close frame, or the -ERR before it. */
const closeRules: readonly Rule[] = [
  connection("grant_expired", "expired"),
  serverStopping,
  connection("no_answer"),
  connection("ended_by_operator", "kicked"),
  connection("access_unreadable"),
  connection("too_slow_connect", "connect_timeout"),
  connection("not_ready", "unavailable"),
  limit("connections_per_user"),
  grantChanges,
  failedLogins,
  limit("operations"),
  limit("frames"),
  connection("too_large"),
];

/** Reasons why there is no socket at all, as the server says them over HTTP. */
const upgradeRules: readonly Rule[] = [
  connection("origin_not_allowed", undefined, { retryable: false }),
  limit("connections_per_address"),
  limit("upgrades_per_address"),
  serverStopping,
  unavailable("overloaded"),
  notAvailable,
];

/** Closes that have no code: those of nats-server itself on the native listener, and the client's own. */
function uncodedClose({ code, message }: Refusal): ErrorKind | undefined {
  if (code !== undefined) return undefined;
  if (/^(maximum control line exceeded|maximum payload violation)/i.test(message)) return "too_large";
  return message === noAnswer ? "no_answer" : undefined;
}

/** The reason with which the client gives up a silent connection. */
export const noAnswer = "no answer to a ping";

/** `err_code` → error, for the answers to requests. */
const answerCodes: Readonly<Record<number, Make>> = {
  20030: maker(UnavailableError, "unavailable"),
  20031: maker(UnavailableError, "overloaded"),
  20101: maker(RequestError, "bad_request"),
  20102: maker(AccessError, "not_theirs"),
  20121: maker(RequestError, "ahead_of_stream"),
  20122: limited("histories"),
  20123: limited("requests"),
};

const permission = /^permissions violation for (subscription|publish) to "([^"]*)"(?: using queue "[^"]*")?(?::\s*(.*))?$/is;
const authorization = /^authorization violation(?::\s*(.*))?$/is;

/** `[code]` or `[code retry_after=12]`: after the message, or before it for `not_theirs`. */
const tag = /^(?:(.*) )?\[(\w+)(?: retry_after=(\d+))?\](?: (conversation .*)|: [a-z ]*)?$/s;

/** A refusal, with its code taken out of the message. */
interface Refusal extends ErrorDetails {
  readonly message: string;
}

/** Splits a text into the message and what its tag says. */
export function untag(text: string): Refusal {
  const [, before, code, seconds, after = text] = tag.exec(text) ?? [];
  return { message: before ?? after, code, retryAfterMillis: millis(seconds) };
}

const millis = (seconds: unknown): number | undefined => Number(seconds) * 1_000 || undefined;

function read(rules: readonly Rule[], refusal: Refusal): StatuswireError | undefined {
  const [, make] = rules.find(([known]) => known === refusal.code) ?? [];
  return make?.(refusal.message, refusal);
}

/** What an -ERR refuses when the socket stays: a subscription, or a request. Undefined for any other. */
export function refusedSubject(text: string): { readonly subject: string; readonly isRequest: boolean } | undefined {
  const [, what, subject] = permission.exec(text) ?? [];
  return subject === undefined ? undefined : { subject, isRequest: what?.toLowerCase() === "publish" };
}

/** Whether an -ERR says that the login is refused. */
export const isLoginRefusal = (text: string): boolean => authorization.test(text);

/** The text of an -ERR that ends a subscription or a request, the socket stays. */
export function permissionError(text: string): StatuswireError {
  const match = permission.exec(text);
  const refusal = untag(match?.[3] ?? "");
  if (match && (refusal.message === "" || refusal.code === "not_granted")) {
    return new RequestError("not_served", `not supported by the server: ${untag(text).message}`, refusal);
  }
  return read(permissionRules, refusal) ?? new RequestError("refused", refusal.message || text, refusal);
}

/** The text of an -ERR that refuses a login, or a reason without the first words. */
export const loginError = (text: string): StatuswireError => readLogin(untag(authorization.exec(text)?.[1] ?? text));

const readLogin = (refusal: Refusal): StatuswireError =>
  read(loginRules, refusal) ?? new AuthenticationError("token_refused", refusal.message || "the login was refused", refusal);

/** Why a socket has closed. `line` is the last -ERR before that, if there was one. */
export function closeError(closeCode: number, reason: string, line = ""): StatuswireError {
  if (isLoginRefusal(line)) return loginError(line);
  const [frame, last] = [untag(reason), untag(line)];
  const known = read(closeRules, frame) ?? read(closeRules, last);
  if (known instanceof LimitError) return known;
  const isViolation = closeCode === 1002 || closeCode === 1007 || closeCode === 1008;
  const kind = known?.kind ?? uncodedClose(frame) ?? uncodedClose(last) ?? (isViolation ? "protocol" : "connection_lost");
  return new ConnectionError(kind, last.message || frame.message || `the connection was lost (close code ${closeCode})`, { closeCode, code: frame.code ?? last.code });
}

/** Why a WebSocket was not opened, by what the same server answers to a request over HTTP. */
export function upgradeError(url: string, status: number, answer: unknown, retryAfterMillis: number | undefined): StatuswireError {
  const { error } = fieldsOf(answer);
  if (error === undefined) return new ConnectionError("connect_failed", `cannot connect to ${url}: not a Statuswire server (HTTP ${status})`);
  return (
    read(upgradeRules, { ...refusalOf(error), retryAfterMillis }) ??
    new ConnectionError("websocket_blocked", `the server is reachable, but the WebSocket ${url} did not open: a proxy may be blocking it`)
  );
}

/** The error of an answer, `{"error":{"code","err_code","description","reason"}}`; undefined if it has none. */
export function answerError(answer: unknown): StatuswireError | undefined {
  const { error, id } = fieldsOf(answer);
  if (id || !isObject(error)) return undefined; // with an id it is a run, and the error is its worker's
  const [status, refusal] = [error.code, refusalOf(error)];
  const make = answerCodes[refusal.errCode ?? 0];
  if (make) return make(refusal.message, refusal);
  if (status === 401) return readLogin(refusal);
  return read(permissionRules, refusal) ?? (status === 503 ? maker(UnavailableError, "unavailable") : maker(RequestError, "refused"))(refusal.message, refusal);
}

function refusalOf(error: unknown): Refusal {
  const { err_code: errCode, description, reason, retry_after } = fieldsOf(error);
  return {
    message: typeof description === "string" ? description : "the server rejected the request without a reason",
    code: typeof reason === "string" ? reason : undefined,
    errCode: typeof errCode === "number" ? errCode : undefined,
    retryAfterMillis: millis(retry_after),
  };
}
