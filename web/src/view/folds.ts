// On a narrow screen a working connection folds its controls away and makes
// room for what it brings; one that has ended brings them back.

import type { Link, Model } from "../model.ts";
import { find } from "./dom.ts";

export function makeFoldsView(): (model: Model) => void {
  const cards = ["form-card", "categories-card"].map((id) => find(id, HTMLDetailsElement));
  const narrow = matchMedia("(max-width: 860px)");
  let drawn: Link["state"] = "idle";
  return ({ link: { state } }) => {
    const before = drawn;
    drawn = state;
    if (state === before) return;
    // Not after a reconnect: who has unfolded them meanwhile wants to see them.
    // A fast connection is never drawn as connecting.
    if (state === "connected" && ["idle", "closed", "refused", "connecting"].includes(before) && narrow.matches) cards.forEach(fold);
    if (state === "closed" || state === "refused") for (const card of cards) card.open = true;
  };
}

/** Folds a card, unless somebody writes in it; any other focus inside moves to what unfolds it again. */
function fold(card: HTMLDetailsElement): void {
  const focus = card.contains(document.activeElement) ? document.activeElement : null;
  if (focus instanceof HTMLInputElement && focus.type !== "checkbox") return;
  card.open = false;
  if (focus !== null) card.querySelector("summary")?.focus();
}
