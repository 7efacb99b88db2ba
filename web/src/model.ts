// All that the page shows, and how each event changes it. Pure: the connection
// (connection.ts) and what it follows (watch.ts) make events, the views draw the model.

import type { Client, ClientState, Status, StatuswireError, TruncationReason } from "@statuswire/client";
import type { RunDeletion } from "../../client/src/stores/gap.ts";
import { type Category, countCategory, isOn, listCategories, refuseCategory, switchCategory } from "./categories.ts";
import { isDeletedBy } from "./status.ts";
import { addEntry, clearEntries, emptyTimeline, type Entry, type Timeline } from "./timeline.ts";

/** Why something is not as it was wanted, as the client says it. */
export type Reason = Pick<StatuswireError, "kind" | "message" | "retryAfterMillis"> & { readonly limit?: string };

/** The connection, as far as a person cares. */
export interface Link {
  /** idle: none was asked for yet. checking: the page has slept, and it may be gone. */
  readonly state: ClientState | "idle" | "checking";
  /** Why there is none; undefined while there is one. */
  readonly reason: Reason | undefined;
  /** When the next attempt begins, if one is waited for; milliseconds since 1970. */
  readonly nextAt: number | undefined;
}

/** Why the conversation is not followed. */
export interface Trouble {
  readonly reason: Reason;
  /** Trying again would not help; else that is done. */
  readonly isFinal: boolean;
  /** Since when; milliseconds since 1970. */
  readonly at: number;
  /** When it is tried again, if that is known; milliseconds since 1970. */
  readonly againAt: number | undefined;
}

export interface Model {
  readonly link: Link;
  /** When there was a connection last, or since when one is wanted; milliseconds since 1970. */
  readonly linkedUntil: number;
  /** The conversation that is asked for; null before the first. */
  readonly conversation: string | null;
  readonly trouble: Trouble | null;
  readonly categories: readonly Category[];
  /** Category → its newest status. */
  readonly latest: ReadonlyMap<string, Entry>;
  readonly timeline: Timeline;
  /** While paused the timeline drawn stays as it was then. */
  readonly pausedAt: Timeline | null;
  /** Before the next status some are missing for good. */
  readonly gap: TruncationReason | null;
  /** The client that has listed the conversation's runs; null until then. */
  readonly runs: { readonly client: Client; readonly hasRuns: boolean } | null;
}

export const emptyModel: Model = {
  link: { state: "idle", reason: undefined, nextAt: undefined },
  linkedUntil: 0,
  conversation: null,
  trouble: null,
  categories: [],
  latest: new Map(),
  timeline: emptyTimeline,
  pausedAt: null,
  gap: null,
  runs: null,
};

export type Event =
  | { readonly type: "link"; readonly link: Link; readonly at: number }
  /** A conversation was chosen; by another user than before, nothing that was shown stays. */
  | { readonly type: "opening"; readonly conversation: string; readonly isOtherUser: boolean }
  /** It has these categories, and those that are on are subscribed to. */
  | { readonly type: "joined"; readonly categories: readonly string[]; readonly on: readonly string[] }
  | { readonly type: "following" }
  /** It is not followed, or no longer. */
  | ({ readonly type: "trouble" } & Trouble)
  | { readonly type: "category"; readonly name: string; readonly on: boolean }
  | { readonly type: "category refused"; readonly name: string; readonly reason: string }
  | { readonly type: "status"; readonly status: Status; readonly at: Date }
  | { readonly type: "truncated"; readonly reason: TruncationReason }
  | { readonly type: "runs"; readonly client: Client; readonly hasRuns: boolean }
  /** `by` is the status that reports it. */
  | { readonly type: "run deleted"; readonly by: RunDeletion }
  /** The conversation was deleted, or access has ended. */
  | { readonly type: "lost" }
  | { readonly type: "clear" }
  | { readonly type: "pause"; readonly on: boolean };

export function update(model: Model, event: Event): Model {
  switch (event.type) {
    case "link":
      return linkChanged(model, event.link, event.at);
    case "opening":
      return opening(model, event.conversation, event.isOtherUser);
    case "joined":
      return { ...model, categories: listCategories(model.categories, event.categories, event.on) };
    case "following":
      return { ...model, trouble: null };
    case "trouble":
      // Refused again, it has been so since the first time.
      return { ...model, trouble: { ...event, at: model.trouble?.isFinal === event.isFinal ? model.trouble.at : event.at } };
    case "category":
      return { ...model, categories: switchCategory(model.categories, event.name, event.on) };
    case "category refused":
      return { ...model, categories: refuseCategory(model.categories, event.name, event.reason) };
    case "status":
      return draw(model, event.status, event.at);
    case "truncated":
      // Sequences begin anew with the server's data, and what was last is so no longer.
      return { ...model, gap: event.reason, latest: event.reason === "reset" ? new Map() : model.latest };
    case "runs":
      return { ...model, runs: event };
    case "run deleted":
      return withoutRun(model, event.by);
    case "lost":
      return withoutContent(model);
    case "clear":
      return { ...model, timeline: clearEntries(model.timeline), pausedAt: null };
    case "pause":
      return { ...model, pausedAt: event.on ? model.timeline : null };
  }
}

/** All that is drawn, or will be after a pause. Some may repeat. */
export function statusesOf({ timeline, pausedAt, latest }: Model): readonly Status[] {
  return [...timeline.entries, ...(pausedAt?.entries ?? []), ...latest.values()].map(({ status }) => status);
}

/** The timeline to draw: the one of the moment of pausing, or the running one. */
export function shownTimeline(model: Model): Timeline {
  return model.pausedAt ?? model.timeline;
}

/** How many came in since the pause. */
export function heldBack(model: Model): number {
  return model.pausedAt === null ? 0 : model.timeline.added - model.pausedAt.added;
}

/** Whether statuses come, or will come again by themselves. */
export function isFollowed({ link, trouble }: Model): boolean {
  return trouble?.isFinal !== true && !["idle", "refused", "closed"].includes(link.state);
}

function linkChanged(model: Model, link: Link, at: number): Model {
  const wasThere = ["idle", "connected", "closed", "refused"].includes(model.link.state);
  return { ...model, link, linkedUntil: wasThere ? at : model.linkedUntil };
}

/** The same one again stays as it is; another one starts empty. */
function opening(model: Model, conversation: string, isOtherUser: boolean): Model {
  if (conversation === model.conversation && !isOtherUser) return { ...model, trouble: null };
  return { ...emptyModel, link: model.link, linkedUntil: model.linkedUntil, conversation, timeline: clearEntries(model.timeline) };
}

function withoutContent(model: Model): Model {
  const categories = model.categories.map((category) => ({ ...category, count: 0 }));
  const timeline = clearEntries(model.timeline);
  return { ...model, categories, timeline, pausedAt: model.pausedAt && timeline, latest: new Map(), gap: null };
}

function withoutRun(model: Model, by: RunDeletion): Model {
  const isKept = ({ status }: Entry): boolean => !isDeletedBy(status, by);
  const purged = (timeline: Timeline): Timeline => ({ ...timeline, entries: timeline.entries.filter(isKept) });
  const timeline = purged(model.timeline);
  const latest = [...model.latest].flatMap(([category, entry]) => {
    const newest = isKept(entry) ? entry : timeline.entries.find(({ status }) => status.category === category);
    return newest ? [[category, newest] as const] : [];
  });
  return { ...model, timeline, pausedAt: model.pausedAt && purged(model.pausedAt), latest: new Map(latest) };
}

function draw(model: Model, status: Status, at: Date): Model {
  const { category, sequence } = status;
  // Only what is on is drawn; the watch keeps the rest for later. A category that
  // is switched on again begins with its last status, which may be here already.
  if (!isOn(model.categories, category) || sequence <= (model.latest.get(category)?.status.sequence ?? 0)) return model;
  const timeline = addEntry(model.timeline, status, at, model.gap);
  return {
    ...model,
    timeline,
    gap: null,
    latest: new Map(model.latest).set(category, timeline.entries[0] as Entry),
    categories: countCategory(model.categories, category),
  };
}
