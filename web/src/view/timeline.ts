// What arrived, newest first. A list inside a log: a screen reader reads what is
// added. Only what changed is touched, and never more nodes than the bound.

import type { Status, TruncationReason } from "@statuswire/client";
import { heldBack, type Model, shownTimeline } from "../model.ts";
import { detailsOf, progressOf, shorten } from "../status.ts";
import { type Entry, timelineLimit, timeOf } from "../timeline.ts";
import { hueClass, makeBadge } from "./badge.ts";
import { find, foreign, make, setHidden, setText } from "./dom.ts";
import { makeProgress } from "./progress.ts";
import { makeTime } from "./time.ts";

const textLimit = 2_000;
const detailLimit = 6;
const litUpTogether = 3;

export interface TimelineActions {
  readonly onPause: (on: boolean) => void;
  readonly onClear: () => void;
}

export function makeTimelineView({ onPause, onClear }: TimelineActions): (model: Model) => void {
  const log = find("timeline", HTMLElement);
  const list = find("entries", HTMLOListElement);
  const pause = find("pause", HTMLButtonElement);
  const clear = find("clear", HTMLButtonElement);
  const empty = find("timeline-empty", HTMLElement);
  const foot = find("timeline-foot", HTMLElement);
  const drawn = new Map<number, HTMLElement>();
  pause.addEventListener("click", () => onPause(pause.getAttribute("aria-pressed") !== "true"));
  clear.addEventListener("click", onClear);
  return (model) => {
    drawEntries(list, drawn, shownTimeline(model).entries);
    const held = heldBack(model);
    pause.setAttribute("aria-pressed", String(model.pausedAt !== null));
    setText(pause, model.pausedAt === null ? "Pause" : held > 0 ? `Resume (${held} new)` : "Resume");
    setText(empty, drawn.size > 0 ? "" : emptyWords(model));
    empty.hidden = drawn.size > 0;
    setHidden(log, drawn.size === 0);
    setText(foot, footWords(model));
  };
}

function drawEntries(list: HTMLElement, drawn: Map<number, HTMLElement>, entries: readonly Entry[]): void {
  const kept = new Set(entries.map((entry) => entry.id));
  for (const [id, element] of drawn) {
    if (kept.has(id)) continue;
    element.remove();
    drawn.delete(id);
  }
  const fresh = entries.filter((entry) => !drawn.has(entry.id));
  for (const entry of fresh) {
    const item = makeItem(entry);
    // A flood is not lit up one by one: it would cost more than the rest.
    item.classList.toggle("is-new", fresh.length <= litUpTogether);
    drawn.set(entry.id, item);
  }
  list.prepend(...fresh.flatMap((entry) => drawn.get(entry.id) ?? []));
}

function makeItem(entry: Entry): HTMLElement {
  const { status, gap } = entry;
  const body = make("div", "entry-body", make("p", "entry-text", ...priority(status), foreign(shorten(status.text, textLimit))));
  const progress = progressOf(status);
  if (progress) body.append(makeProgress(progress));
  const details = detailsOf(status, detailLimit);
  if (details.length > 0) body.append(makeDetails(details));
  const head = make("div", "entry-head", makeTime(timeOf(entry)), makeBadge(status.category));
  const item = make("li", `entry ${hueClass(status.category)}`, head, body);
  if (gap !== null) item.append(make("p", "gap", gapWords[gap]));
  return item;
}

/** Below a status, as what was before it stands there. */
const gapWords: Readonly<Record<TruncationReason, string>> = {
  retention: "Some earlier statuses have expired and are no longer stored.",
  reset: "The server’s data was reset before this status.",
  snapshot: "Some earlier statuses were too large to fetch.",
};

function priority(status: Status): HTMLElement[] {
  return status.priority === "normal" ? [] : [make("span", `priority is-${status.priority}`, status.priority), make("span", "", " ")];
}

function makeDetails(details: readonly (readonly [string, string])[]): HTMLElement {
  const list = make("dl", "details");
  for (const [key, value] of details) {
    list.append(make("div", "", make("dt", "", foreign(key)), make("dd", "", foreign(value))));
  }
  return list;
}

function emptyWords({ link, conversation, trouble, categories }: Model): string {
  if (conversation === null) return "Statuses appear here the moment they are published.";
  if (trouble !== null) return trouble.isFinal ? "Nothing to show." : "Waiting to resume…";
  if (link.state === "connecting") return "Connecting…";
  if (link.state === "refused" || link.state === "closed") return "Not connected.";
  if (categories.length > 0 && categories.every(({ state }) => state !== "on")) return "All categories are off. Turn one on to see statuses.";
  return "Waiting for the next status.";
}

function footWords({ categories, latest }: Model): string {
  const received = categories.reduce((sum, { count }) => sum + count, 0);
  if (received === 0) return "";
  const newest = Math.max(0, ...[...latest.values()].map(({ status }) => status.sequence));
  return [
    `${received.toLocaleString()} received`,
    ...(newest > 0 ? [`newest sequence ${newest.toLocaleString()}`] : []),
    `the latest ${timelineLimit} are shown`,
  ].join(" · ");
}
