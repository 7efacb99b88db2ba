// Verifies the server's webhooks, which are signed according to Standard Webhooks.

import { bad } from "../checks.ts";
import { AuthenticationError } from "../errors.ts";
import type { RunState } from "../runs/run.ts";
import { fieldsOf, parseJson } from "../status.ts";
import { type Bytes, fromBase64, utf8, verify } from "./hmac.ts";

export interface WebhookRequest {
  /** As in the server's configuration. Give several while you rotate it. */
  readonly secret: string | readonly string[];
  /** A `Headers` object, or the `headers` of a Node.js request. */
  readonly headers:
    { get(name: string): string | null } | Readonly<Record<string, string | readonly string[] | undefined>>;
  /** Exactly as it was received, not parsed. */
  readonly body: string | Uint8Array | ArrayBuffer;
}

interface RunEvent<Type extends string, Data = unknown> {
  /** The `webhook-id`, which is the same in each delivery of this event. */
  readonly id: string;
  readonly type: Type;
  /** When the event happened. */
  readonly timestamp: Date;
  /** Get the run for its text and answers. `state` is the run's after the event. */
  readonly data: {
    readonly conversation: string;
    readonly run: string;
    readonly attempt: number;
    readonly rev: number;
    readonly state: RunState;
  } & Data;
}

/** Later servers may send more types: ignore those that you do not know. */
export type WebhookEvent =
  | RunEvent<"run.started" | "run.restarted">
  // `error` is the run's whole error, which is not meant for users.
  | RunEvent<"run.ended", { readonly error?: unknown }>
  | RunEvent<"run.asked" | "run.question_expired", { readonly question: string }>
  | RunEvent<"run.answered", { readonly question: string; readonly user: string }>
  | RunEvent<"run.cancel_requested", { readonly user: string }>;

const toleranceSeconds = 300;
const minSecretBytes = 24;
/** Bounds the work that an unauthenticated request can cause. */
const maxSignatures = 16;

/**
 * Resolves with the event. Rejects with an AuthenticationError if the request is not signed with the
 * secret or was not signed within five minutes of now, and with a RequestError for invalid arguments.
 */
export async function verifyWebhook(request: WebhookRequest): Promise<WebhookEvent> {
  const { secret, headers, body } = { ...request };
  const keys = keysOf(secret);
  const payload = bytesOf(body);
  const [id, seconds, signatures] = [
    headerOf(headers, "webhook-id"),
    headerOf(headers, "webhook-timestamp"),
    headerOf(headers, "webhook-signature"),
  ];
  const prefix = utf8(`${id}.${seconds}.`);
  const content = new Uint8Array(prefix.length + payload.length);
  content.set(prefix);
  content.set(payload, prefix.length);
  if (!(await isSigned(content, signatures, keys))) {
    throw refusal(
      "the webhook's signature does not match: check the secret, and pass the body exactly as it was received",
    );
  }
  if (!(Math.abs(Date.now() / 1_000 - Number(seconds)) <= toleranceSeconds)) {
    throw refusal("the webhook was not signed within five minutes of now: it is a replay, or a clock is wrong");
  }
  const { type, timestamp, data } = fieldsOf(parseJson(new TextDecoder().decode(payload)));
  if (typeof type !== "string" || typeof timestamp !== "string") {
    bad("the webhook is signed, but is not a Statuswire event");
  }
  return { id, type, timestamp: new Date(timestamp), data: fieldsOf(data) } as unknown as WebhookEvent;
}

const refusal = (message: string): AuthenticationError => new AuthenticationError("webhook_signature", message);

/** The server uses a secret without the prefix as it is written. */
function keyOf(secret: string): Bytes | undefined {
  if (secret.startsWith("whsec_")) return fromBase64(secret.slice("whsec_".length));
  return utf8(secret).length >= minSecretBytes ? utf8(secret) : undefined;
}

function keysOf(secret: WebhookRequest["secret"]): Bytes[] {
  const keys = [secret].flat().map((one) => (typeof one === "string" ? keyOf(one.trim()) : undefined));
  if (keys.length === 0 || keys.some((key) => !key?.length)) {
    bad(`secret must be the webhook's secret: whsec_ followed by base64, or text of at least ${minSecretBytes} bytes`);
  }
  return keys as Bytes[];
}

function bytesOf(body: WebhookRequest["body"]): Uint8Array {
  if (typeof body === "string") return utf8(body);
  if (ArrayBuffer.isView(body)) return new Uint8Array(body.buffer, body.byteOffset, body.byteLength);
  if (Object.prototype.toString.call(body) !== "[object ArrayBuffer]") {
    bad("body must be the request's text or bytes, before any JSON parser");
  }
  return new Uint8Array(body);
}

function headerOf(headers: WebhookRequest["headers"], name: string): string {
  if (typeof headers !== "object" || headers === null) bad("headers must be the request's headers");
  const found: unknown =
    typeof headers.get === "function"
      ? headers.get(name)
      : Object.entries(headers).find(([key]) => key.toLowerCase() === name)?.[1];
  const value = Array.isArray(found) ? found.join(" ") : found;
  if (typeof value !== "string" || value === "") throw refusal(`the request has no ${name} header`);
  return value;
}

async function isSigned(content: Bytes, header: string, keys: readonly Bytes[]): Promise<boolean> {
  for (const entry of header.split(" ", maxSignatures)) {
    const signature = entry.startsWith("v1,") ? fromBase64(entry.slice(3)) : undefined;
    if (!signature) continue;
    for (const key of keys) if (await verify(key, content, signature)) return true;
  }
  return false;
}
