// The two lists of cards: a conversation's runs, and a run's steps. Following a run downloads its
// text, so only a few entries are followed until the user expands others.

import { hasEnded, type RunSummary, shownAttempt } from "../runs/run.ts";
import type { Steps } from "./body.ts";
import { type Detail, isLinked, type Placement, RunCard } from "./card.ts";
import { arrange, keepingFocus, make, setNames } from "./dom.ts";
import { arePlanned } from "./job-bar.ts";
import { drawEach, type Scene, type View } from "./scene.ts";
import { stepsOf } from "./step-list.ts";
import { mayAwaitRetry, shownStateOf } from "./words.ts";

const maxFollowed = 10;
/** In a longer job, steps may start by the hundred, and the counts show its progress. */
const fewSteps = 20;

const hasFailed = ({ state }: RunSummary): boolean => state === "failed" || state === "timed_out";
const wasRetried = (run: RunSummary): boolean => shownAttempt(run) > 1;
const isWaiting = ({ state, children }: RunSummary): boolean => state === "waiting" || Boolean(children?.waiting);

/** The first runs that pass a test, by the order of the tests. */
const pick = (
  runs: readonly RunSummary[],
  ...tests: readonly ((run: RunSummary, i: number) => boolean)[]
): ReadonlySet<RunSummary> => new Set([...new Set(tests.flatMap((test) => runs.filter(test)))].slice(0, maxFollowed));

export class CardList implements View {
  readonly element = make("div", "runs");
  readonly #scene: Scene;
  readonly #placement: Placement;
  #cards = new Map<string, RunCard>();

  constructor(scene: Scene, placement: Placement, label: string) {
    [this.#scene, this.#placement] = [scene, placement];
    this.element.tabIndex = -1;
    this.element.setAttribute("role", "group");
    this.element.setAttribute("aria-label", label);
  }

  draw(runs: readonly RunSummary[], detailOf: (run: RunSummary, i: number) => Detail): void {
    const known = this.#cards;
    this.#cards = new Map(runs.map(({ id }) => [id, known.get(id) ?? makeCard(this.#scene, id, this.#placement)]));
    for (const [id, card] of known) if (!this.#cards.has(id)) card.stop();
    keepingFocus(this.element, this.element, () =>
      arrange(
        this.element,
        Array.from(this.#cards.values(), ({ element }) => element),
      ),
    );
    for (const [i, run] of runs.entries()) this.#cards.get(run.id)?.show(detailOf(run, i), run);
  }

  done(): number {
    return [...this.#cards.values()].reduce((sum, { fraction }) => sum + fraction, 0);
  }

  isExpanded(id: string): boolean {
    return this.#cards.get(id)?.detail === "full";
  }

  stop(): void {
    for (const card of this.#cards.values()) card.stop();
  }
}

export const makeCard = (scene: Scene, id: string, placement: Placement): RunCard =>
  new RunCard(scene, id, placement, (parent) => makeSteps(scene, parent));

/**
 * Draws the newest runs, and older ones that are open. Returns how many those are.
 * A run does not collapse when it ends.
 */
export function drawRuns(list: CardList, all: readonly RunSummary[], limit: number): number {
  const runs = all.filter(({ id, state }, i) => i < limit || !hasEnded(state) || isLinked(id));
  const isCurrent = ({ state }: RunSummary, i: number): boolean => i === 0 || !hasEnded(state);
  const wasExpanded = ({ id }: RunSummary): boolean => list.isExpanded(id);
  const followed = pick(runs, isWaiting, isCurrent, wasExpanded, hasFailed);
  list.draw(runs, (run, i) => {
    if (!followed.has(run)) return "heading";
    return isCurrent(run, i) || wasExpanded(run) ? "full" : "brief";
  });
  return runs.length;
}

function makeSteps(scene: Scene, parent: string): Steps {
  const list = new CardList(scene, "step", scene.labels.steps);
  /** In a long list, a step moves to the top when it needs attention, and stays there. */
  const raised = new Set<string>();
  let planned = 0;
  const stop = drawEach(stepsOf(scene.site, scene.conversation, parent), ({ steps: all }) => {
    const isLong = all.length > fewSteps;
    for (const step of all) if (isLong && (isWaiting(step) || hasFailed(step))) raised.add(step.id);
    const steps = [...all.filter(({ id }) => raised.has(id)), ...all.filter(({ id }) => !raised.has(id))];
    const isActive = (step: RunSummary): boolean => shownStateOf(step) === "running" || mayAwaitRetry(step);
    const followed = pick(steps, isWaiting, hasFailed, ...(isLong ? [] : [isActive, wasRetried]));
    setNames(list.element, isLong ? "steps long" : "steps");
    planned = arePlanned(all) ? all.length : 0;
    list.draw(steps, (step) => {
      if (!followed.has(step)) return "heading";
      return isWaiting(step) || hasFailed(step) ? "full" : "brief";
    });
    list.element.dispatchEvent(new Event("advance", { bubbles: true }));
  });
  return {
    element: list.element,
    planned: () => planned,
    done: () => list.done(),
    stop() {
      stop();
      list.stop();
    },
  };
}
