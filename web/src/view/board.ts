// The newest status of each category, side by side.

import type { Category } from "../categories.ts";
import { isFollowed, type Model } from "../model.ts";
import { detailsOf, progressOf, shorten } from "../status.ts";
import { type Entry, isOver, timeOf } from "../timeline.ts";
import { hueClass, makeBadge } from "./badge.ts";
import { find, foreign, make, setText } from "./dom.ts";
import { makeProgress } from "./progress.ts";
import { ageWords } from "./time.ts";

const textLimit = 280;

/** What a tile shows. */
interface Shown {
  readonly entry: Entry | undefined;
  readonly state: Category["state"];
  /** More may come of it. */
  readonly isFollowed: boolean;
  /** It is an error, and the work has gone on since. */
  readonly isOver: boolean;
}

interface Tile {
  readonly element: HTMLElement;
  readonly update: (shown: Shown, now: Date) => void;
}

/** Draws it; once a second too, as things grow older. */
export function makeBoardView(): (model: Model) => void {
  const board = find("board", HTMLElement);
  const section = find("now", HTMLElement);
  const where = find("where", HTMLElement);
  const tiles = new Map<string, Tile>();
  return (model) => {
    const { categories, conversation, latest } = model;
    const now = new Date();
    setText(where, conversation === null ? "" : `in ${conversation}`);
    const names = new Set(categories.map((category) => category.name));
    for (const [name, tile] of tiles) {
      if (names.has(name)) continue;
      tile.element.remove();
      tiles.delete(name);
    }
    for (const { name, state } of categories) {
      const tile = tiles.get(name) ?? makeTile(name);
      if (!tiles.has(name)) board.append(tile.element);
      tiles.set(name, tile);
      const entry = latest.get(name);
      const isMended = name === "error" && entry !== undefined && isOver(entry, latest.values(), now);
      tile.update({ entry, state, isFollowed: state === "on" && isFollowed(model), isOver: isMended }, now);
    }
    section.hidden = categories.length === 0;
  };
}

function makeTile(name: string): Tile {
  const age = make("span", "age");
  const body = make("div", "tile-body");
  const element = make("article", `tile ${hueClass(name)}`, make("div", "tile-head", makeBadge(name), age), body);
  element.setAttribute("aria-label", name);
  let drawn: Shown | undefined;
  const update = (shown: Shown, now: Date): void => {
    const { entry, state } = shown;
    element.classList.toggle("is-off", !shown.isFollowed);
    element.classList.toggle("is-over", shown.isOver);
    setText(age, state !== "on" ? state : entry ? ageWords(timeOf(entry), now) : "");
    if (drawn !== undefined && entry === drawn.entry && shown.isOver === drawn.isOver) return;
    drawn = shown;
    body.replaceChildren(...describe(shown));
  };
  return { element, update };
}

function describe({ entry, isOver }: Shown): HTMLElement[] {
  if (entry === undefined) return [make("p", "quiet", "Nothing yet")];
  const { status } = entry;
  if (isOver) return [make("p", "tile-text", "No recent errors"), make("p", "quiet one-line", "Last: ", foreign(shorten(status.text, textLimit)))];
  const text = make("p", "tile-text", foreign(shorten(status.text, textLimit)));
  const progress = progressOf(status);
  if (progress) return [text, makeProgress(progress)];
  const detail = detailsOf(status, 1)[0];
  return detail ? [text, make("p", "quiet one-line", foreign(detail.join(" ")))] : [text];
}
