// The answer to a join.

import { bad, isSequence } from "./checks.ts";
import { RequestError, UnavailableError } from "./errors.ts";
import type { Wire } from "./nats/wire.ts";
import type { Page } from "./page.ts";
import { type Member, readMembers } from "./presence.ts";
import type { Requests } from "./request.ts";
import { fieldsOf, readStatus, type Status } from "./status.ts";

/** What the server says of a conversation. */
export interface Welcome {
  readonly conversation: string;
  /** All that it has. */
  readonly categories: readonly string[];
  /** Settings of the server, by name. */
  readonly limits: Readonly<Record<string, number>>;
  /** Who is present, in the order of arrival. */
  readonly members: readonly Member[];
  /** There are more than were named. */
  readonly membersTruncated: boolean;
  /** The server's start that the sequences are of. */
  readonly epoch: string | undefined;
  /** `lastSequence` of an earlier deletion of the conversation, if the server reports deletions. */
  readonly deleted?: number;
  /** The last status of each category, all true at one sequence. */
  readonly snapshot: {
    /** Everything that is newer than the snapshot has a greater sequence. */
    readonly upTo: number;
    /** In the order of the stream. */
    readonly statuses: readonly Status[];
    /** Some are missing: they would not fit into the answer, and were gone when they were asked for. */
    readonly truncated: boolean;
  };
}

/** A last status that the answer to a join had no room for. */
export interface LeftOut {
  readonly category: string;
  readonly sequence: number;
}

/** The answer to a join as it comes. */
export interface Joined extends Welcome {
  readonly leftOut: readonly LeftOut[];
}

/**
 * Asks to join, and for what the answer had no room for; of the categories, all if
 * there are none. Fails when the conversation does not have one of them: nothing
 * would ever come of it.
 */
export async function join(requests: Requests, wire: Wire, conversation: string, categories: readonly string[] = [], signal?: AbortSignal): Promise<Welcome> {
  const { leftOut, ...welcome } = readJoined(await requests.json(wire, `edge.${conversation}.join`, "", signal));
  const unknown = categories.find((name) => !welcome.categories.includes(name));
  if (unknown) bad(`conversation ${JSON.stringify(conversation)} has no category ${JSON.stringify(unknown)}: it has ${welcome.categories.join(", ")}`, "bad_category");
  const missing = leftOut.filter(({ category }) => categories.length === 0 || categories.includes(category));
  if (missing.length === 0) return missing.length < leftOut.length ? { ...welcome, snapshot: { ...welcome.snapshot, truncated: false } } : welcome;
  const place = {
    epoch: welcome.epoch,
    after: Math.min(...missing.map(({ sequence }) => sequence)) - 1,
    seen: Object.fromEntries(missing.map(({ category, sequence }) => [category, sequence - 1])),
  };
  try {
    const statuses: Status[] = [];
    let reading: Promise<Page> | undefined = requests.page(wire, { conversation, categories: missing.map(({ category }) => category), place, limit: missing.length });
    while (reading) {
      const page: Page = await reading;
      for (const { status } of page.parts) statuses.push(status);
      reading = page.rest;
    }
    return completed(welcome, missing, statuses);
  } catch (error) {
    if (error instanceof RequestError && error.kind === "ahead_of_stream") return welcome; // the data was reset meanwhile: the subscription will tell
    throw error;
  }
}

/** The welcome with those that were left out, as far as they have come. */
export function completed(welcome: Welcome, missing: readonly LeftOut[], statuses: readonly Status[]): Welcome {
  const found = statuses.filter(({ category, sequence }) => missing.some((one) => one.category === category && one.sequence === sequence));
  const all = [...welcome.snapshot.statuses, ...found.map((status) => ({ ...status, snapshot: true, replayed: false }))];
  return {
    ...welcome,
    snapshot: { ...welcome.snapshot, statuses: all.sort((a, b) => a.sequence - b.sequence), truncated: found.length < missing.length },
  };
}

/** Reads the answer; throws an UnavailableError for what is none. */
export function readJoined(answer: unknown): Joined {
  const { conversation, categories, limits, presence, presence_truncated, epoch, deleted, snapshot } = fieldsOf(answer);
  const { up_to_seq: upTo, statuses: stored, left_out: missing, truncated } = fieldsOf(snapshot);
  if (typeof conversation !== "string" || !isSequence(upTo)) throw new UnavailableError("unavailable", "invalid join reply from the server");
  return {
    conversation,
    categories: Array.isArray(categories) ? categories.filter((name) => typeof name === "string") : [],
    limits: Object.fromEntries(Object.entries(fieldsOf(limits)).filter((entry): entry is [string, number] => typeof entry[1] === "number")),
    members: readMembers(presence),
    membersTruncated: presence_truncated === true,
    epoch: typeof epoch === "string" ? epoch : undefined,
    ...(isSequence(deleted) && { deleted }),
    snapshot: {
      upTo,
      statuses: Array.isArray(stored) ? stored.flatMap(readStored).sort((a, b) => a.sequence - b.sequence) : [],
      truncated: truncated === true,
    },
    leftOut: Array.isArray(missing) ? missing.flatMap(readLeftOut) : [],
  };
}

function readLeftOut(missing: unknown): LeftOut[] {
  const { category, seq } = fieldsOf(missing);
  return typeof category === "string" && isSequence(seq) ? [{ category, sequence: seq }] : [];
}

function readStored(stored: unknown): Status[] {
  const { subject, seq, status } = fieldsOf(stored);
  return typeof subject === "string" && isSequence(seq) ? [readStatus(subject, seq, status, {}, { snapshot: true })] : [];
}
