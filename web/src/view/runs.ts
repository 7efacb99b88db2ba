// The section with a card for each run.

import { isFollowed, type Model } from "../model.ts";
import { find, setHidden, setText } from "./dom.ts";
import { makeRunCard, type RunCard } from "./run.ts";

export function makeRunsView(): (model: Model) => void {
  const section = find("runs", HTMLElement);
  const list = find("run-cards", HTMLElement);
  const foot = find("runs-foot", HTMLElement);
  const cards = new Map<string, RunCard>();
  return (model) => {
    const shown = [...model.runs].flatMap(([id, view]) => (view?.run ? [{ key: `${model.conversation} ${id}`, view, run: view.run }] : []));
    for (const [key, { element }] of cards) {
      if (shown.some((one) => one.key === key)) continue;
      setHidden(element, true); // moves the focus out
      element.remove();
      cards.delete(key);
    }
    for (const [i, { key }] of shown.entries()) {
      const card = cards.get(key) ?? makeRunCard();
      if (!cards.has(key)) list.insertBefore(card.element, list.children[i] ?? null);
      cards.set(key, card);
    }
    setHidden(section, shown.length === 0); // before the cards are drawn, as they measure their text
    for (const { key, view, run } of shown) cards.get(key)?.draw(run, view, isFollowed(model));
    setText(foot, model.moreRuns === 0 ? "" : `${model.moreRuns} more ${model.moreRuns === 1 ? "run is" : "runs are"} open.`);
  };
}
