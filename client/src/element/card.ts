// One run or step: a heading with its state and Cancel, and a body while the run is followed.

import { LimitError } from "../errors.ts";
import type { RunView } from "../runs/follower.ts";
import { hasEnded, type RunSummary } from "../runs/run.ts";
import { runOf } from "../stores/runs.ts";
import { RunBody } from "./body.ts";
import { keepingFocus, make, makeButton, setNames, setText } from "./dom.ts";
import { Guard } from "./guard.ts";
import { fill } from "./labels.ts";
import { drawEach, type RunRequest, type Scene, type View } from "./scene.ts";
import { awaitsRetry, sentence, shownStateOf, titleOf, triesOf } from "./words.ts";

/** `heading` needs only a list's entry. `brief` adds progress, questions and the outcome, and `full` the text and the steps. */
export type Detail = "heading" | "brief" | "full";

/** A run that the element shows alone, a run in a list, or a step. */
export type Placement = "alone" | "listed" | "step";

export class RunCard implements View {
  readonly element: HTMLElement;
  readonly #scene: Scene;
  readonly #id: string;
  readonly #placement: Placement;
  readonly #makeSteps: (parent: string) => View;
  readonly #name = make("bdi", "");
  readonly #title: HTMLElement;
  readonly #attempt = make("span", "note attempt");
  readonly #state = make("span", "state");
  readonly #cancel: HTMLElement;
  readonly #cancelGuard: Guard;
  readonly #problem = make("p", "error refusal");
  #summary: RunSummary | undefined;
  #suggested: Detail = "heading";
  /** The user's choice, which outranks the suggestion. */
  #isExpanded: boolean | undefined;
  #followed: { readonly body: RunBody; readonly stop: () => void; view?: RunView } | undefined;
  #isSending = false;
  #refusal: { readonly text: string; readonly attempt: number | undefined } | undefined;

  constructor(scene: Scene, id: string, placement: Placement, makeSteps: (parent: string) => View) {
    [this.#scene, this.#id, this.#placement, this.#makeSteps] = [scene, id, placement, makeSteps];
    this.#title = placement === "alone" ? make("span", "title", this.#name) : makeButton("title", this.#name, () => this.#choose(this.detail !== "full"));
    if (placement === "alone") this.#title.tabIndex = -1;
    if (placement !== "step") this.#state.setAttribute("role", "status");
    this.#problem.setAttribute("role", "alert");
    this.#cancel = makeButton("button cancel", scene.labels.cancel, () => this.#askToCancel());
    this.#cancelGuard = new Guard(this.#cancel, { mayDrift: true });
    const head = make("div", "head", this.#title, this.#state, this.#attempt, this.#cancel);
    if (placement === "listed" && scene.runUrl !== undefined) head.append(Object.assign(make("a", "link", scene.labels.open), { href: fill(scene.runUrl, { run: encodeURIComponent(id) }) }));
    this.element = make("article", placement === "step" ? "step" : "run", head, this.#problem);
  }

  /** `summary` is the run's entry in a list. */
  show(detail: Detail, summary?: RunSummary): void {
    if (detail === this.#suggested && summary === this.#summary) return;
    [this.#suggested, this.#summary] = [detail, summary];
    this.#draw();
  }

  stop(): void {
    this.#followed?.stop();
    this.#followed?.body.stop();
    this.#followed?.body.element.remove();
    this.#followed = undefined;
  }

  get detail(): Detail {
    if (this.#isExpanded === undefined) return this.#suggested;
    // A collapsed run still shows a question.
    return this.#isExpanded ? "full" : this.#suggested === "heading" ? "heading" : "brief";
  }

  #choose(isExpanded: boolean): void {
    this.#isExpanded = isExpanded;
    this.#draw();
  }

  #follow(): void {
    const body = new RunBody(this.#scene, { makeSteps: () => this.#makeSteps(this.#id), act: (request) => void this.#act(request) });
    const stop = drawEach(runOf(this.#scene.site, this.#scene.conversation, this.#id), (view) => {
      if (this.#followed) this.#followed.view = view;
      this.#draw();
    });
    this.#followed = { body, stop };
    body.element.hidden = true;
    this.#problem.before(body.element);
  }

  #draw(): void {
    keepingFocus(this.element, this.#title, () => {
      const detail = this.detail;
      if (detail === "heading") this.stop();
      else if (!this.#followed) this.#follow();
      const { body, view } = this.#followed ?? {};
      const run = view?.run;
      const newest = run && run.rev >= (this.#summary?.rev ?? 0) ? run : this.#summary;
      this.element.hidden = !newest;
      if (!newest) return;
      const isEnabled = !this.#isSending && view?.state !== "offline" && view?.state !== "ended";
      this.#drawHead(newest, detail);
      this.#cancel.hidden = !run || (this.#placement === "step" && detail !== "full") || hasEnded(newest.state) || !run.canControl || !run.cancelable || newest.cancelRequested;
      this.#cancelGuard.draw(!this.#cancel.hidden, isEnabled, `${newest.attempt} ${titleOf(newest)}`);
      if (body && !run) body.element.hidden = true;
      if (run) body?.draw(run, { isExpanded: detail === "full", isEnabled, isStale: newest.attempt > run.attempt });
      const failure = this.#placement !== "alone" && view && (view.state === "ended" ? !run : view.reason instanceof LimitError) ? view.reason : undefined;
      setText(this.#problem, failure ? sentence(failure.message) : this.#refusal?.attempt === newest.attempt ? this.#refusal.text : "");
    });
  }

  #drawHead(run: RunSummary, detail: Detail): void {
    const { labels } = this.#scene;
    const state = shownStateOf(run);
    setText(this.#name, titleOf(run));
    setText(this.#state, labels[awaitsRetry(run) ? "queuedForRetry" : state] ?? state); // a later server may know another end
    setNames(this.#state, `state ${state === "timedOut" ? "timed-out" : state}`);
    setText(this.#attempt, triesOf(run, labels));
    this.element.setAttribute("aria-label", fill(this.#placement === "step" ? labels.step : labels.run, { title: titleOf(run) }));
    if (this.#placement !== "alone") this.#title.setAttribute("aria-expanded", `${detail === "full"}`);
  }

  #askToCancel(): void {
    const view = this.#followed?.view;
    if (view?.run && this.#scene.emit("statuswire-cancel", { run: view.run })) void this.#act((runs) => runs.cancel(this.#id));
  }

  async #act(request: RunRequest): Promise<void> {
    const attempt = this.#followed?.view?.run?.attempt;
    [this.#isSending, this.#refusal] = [true, undefined];
    this.#choose(true); // the user wants to see what follows
    try {
      await this.#scene.send(request);
    } catch (error) {
      this.#refusal = { text: sentence((error as Error).message), attempt };
      this.#scene.emit("statuswire-error", { error: error as Error });
    }
    this.#isSending = false;
    if (this.#followed) this.#draw();
  }
}
