// A status as the application gets it, and how it is read from a message.

import type { MessageHeaders } from "./nats/message.ts";

export type Priority = "low" | "normal" | "high" | "urgent";

/** What a publisher may add to a status. */
export type Metadata = Readonly<Record<string, unknown>>;

/** What is going on in a conversation, at one moment, in one of its categories. */
export interface Status<M = Metadata> {
  readonly conversation: string;
  readonly category: string;
  /** For people. */
  readonly text: string;
  /** As it was published: its type is the application's word, and is not checked. */
  readonly metadata: M;
  /** When it was published. */
  readonly timestamp: Date;
  readonly priority: Priority;
  /** The publisher's own name for it, if it gave one. */
  readonly id: string | undefined;
  /** The run that it names, if any. */
  readonly run?: string;
  /** The part of that run to which `text` is appended, if any. */
  readonly append?: string;
  /** `text` replaces that part instead, if the run has `replace`. Otherwise it is the worker's own field. */
  readonly replace?: true;
  /** The attempt of the run that sent it. Absent means the first. In a run that was started without `attempt`, it is the worker's own field. */
  readonly attempt?: number;
  /** Its place in the stream: grows, in a conversation and over all of them. */
  readonly sequence: number;
  /** One of the last statuses of each category, as they were when the subscription began. */
  readonly snapshot: boolean;
  /** It comes from the history or was recovered after a reconnect, not live. */
  readonly replayed: boolean;
  /** The publisher's headers, `traceparent` for instance. A snapshot has none. */
  readonly headers: Readonly<Record<string, string>>;
}

export const priorities: readonly string[] = ["low", "normal", "high", "urgent"] satisfies Priority[];

/** Whether this may be a conversation's id. */
export const isConversationId = (id: unknown): id is string => typeof id === "string" && /^[A-Za-z0-9_-]{1,128}$/.test(id);

/** The category in `status.<conversation>.<category>`. */
export const categoryOf = (subject: string): string => subject.slice(subject.lastIndexOf(".") + 1);

/** Makes a status of a stored message. */
export function readStatus(
  subject: string,
  sequence: number,
  body: unknown,
  headers: Readonly<Record<string, string>>,
  origin: { readonly snapshot?: boolean; readonly replayed?: boolean } = {},
): Status {
  const { text, metadata, timestamp, priority, id, run, append, replace, attempt } = fieldsOf(body);
  return {
    conversation: subject.split(".")[1] ?? "",
    category: categoryOf(subject),
    text: typeof text === "string" ? text : "",
    metadata: fieldsOf(metadata),
    timestamp: new Date(typeof timestamp === "string" ? timestamp : NaN),
    priority: priorities.includes(priority as string) ? (priority as Priority) : "normal",
    id: typeof id === "string" ? id : undefined,
    ...(typeof run === "string" && { run, ...(typeof append === "string" && { append }), ...(replace === true && { replace }), ...(typeof attempt === "number" && { attempt }) }),
    sequence,
    snapshot: false,
    replayed: false,
    ...origin,
    headers,
  };
}

/** The headers that are the publisher's, the first value of each. */
export function ownHeaders(headers: MessageHeaders | undefined): Record<string, string> {
  const own: Record<string, string> = {};
  for (const name of headers?.keys() ?? []) {
    if (!/^(nats|status)-/i.test(name)) own[name] = headers?.get(name) ?? "";
  }
  return own;
}

/** A header that holds a sequence; 0 if it is not there. */
export function sequenceHeader(headers: MessageHeaders | undefined, name: string): number {
  const value = Number(headers?.get(name));
  return Number.isSafeInteger(value) && value > 0 ? value : 0;
}

/** `Status-Truncated`: the first sequence that can be had, when something before it is gone. */
export function truncatedHeader(headers: MessageHeaders | undefined): number | undefined {
  return sequenceHeader(headers, "Status-Truncated") || undefined;
}

/** `Status-Deleted`: the sequence up to which the conversation was deleted. */
export function deletedHeader(headers: MessageHeaders | undefined): number | undefined {
  return sequenceHeader(headers, "Status-Deleted") || undefined;
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** The fields of a JSON object; none for any other value. */
export const fieldsOf = (value: unknown): Record<string, unknown> => (isObject(value) ? value : {});

/** JSON's strings and numbers. A fraction that a progress bar needs counts with its name, so that it stays a number. */
const tokens = /"(?:step|total_steps)":\s*\d+\.[\de+-]+|"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.e+-]*/gi;

const significantDigits = (number: string): string => number.replace(/e.*|\D/gi, "").replace(/^0+|0+$/g, "");

/** Quotes a JSON number that a double would change. A fraction of up to 17 digits is how some languages print a double. */
function quotedIfInexact(token: string): string {
  if (token[0] === '"') return token;
  const digits = significantDigits(token);
  return digits.length > (/[.e]/i.test(token) ? 17 : 15) && digits !== significantDigits(`${+token}`) ? `"${token}"` : token;
}

/** Undefined for invalid JSON. A number that would lose digits, such as a 64-bit id, becomes a string. */
export function parseJson(text: string): unknown {
  try {
    const value: unknown = JSON.parse(text);
    return /[\d.]{16}/.test(text) ? JSON.parse(text.replace(tokens, quotedIfInexact)) : value;
  } catch {
    return undefined;
  }
}
