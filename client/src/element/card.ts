// One run or step: a heading with its state, times and buttons, and a body while the run is followed.

import { LimitError } from "../errors.ts";
import { RunRequests } from "../runs/requests.ts";
import { hasEnded, type RunSummary } from "../runs/run.ts";
import { ActionList } from "./actions.ts";
import { RunBody, type Steps } from "./body.ts";
import { keepingFocus, make, makeButton, setNames, setText } from "./dom.ts";
import { Guard } from "./guard.ts";
import { fill } from "./labels.ts";
import { textOf } from "./notice.ts";
import { makeQueue } from "./read-queue.ts";
import { drawEach, type RunRequest, type Scene, type View } from "./scene.ts";
import { tailOf, type TailView } from "./tail.ts";
import { timesOf } from "./times.ts";
import { awaitsRetry, mayAwaitRetry, shownStateOf, titleOf, triesOf } from "./words.ts";

/**
 * `heading` needs only a list's entry.
 * `brief` adds progress, questions and the outcome, and `full` the text and the steps.
 */
export type Detail = "heading" | "brief" | "full";

/** A run that the element shows alone, a run in a list, or a step. */
export type Placement = "alone" | "listed" | "step";

/** Whether the page's address names a line of this run, or of one of its steps. See line-link.ts. */
export const isLinked = (run: string): boolean =>
  new URLSearchParams(location.hash.slice(1)).getAll("log").includes(run);

const enqueue = makeQueue();

export class RunCard implements View {
  readonly element: HTMLElement;
  /** How much of the run is done, from 0 to 1. */
  fraction = 0;
  readonly #scene: Scene;
  readonly #id: string;
  readonly #placement: Placement;
  readonly #makeSteps: (parent: string) => Steps;
  readonly #name = make("bdi", "");
  readonly #title: HTMLElement;
  readonly #attempt = make("span", "note attempt");
  readonly #state = make("span", "state");
  readonly #cancel: HTMLElement;
  readonly #cancelGuard: Guard;
  readonly #problem = make("p", "error refusal");
  readonly #times = make("bdi", "note times");
  readonly #actions = new ActionList((work) => void this.#act(work));
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isStopped = false;
  #summary: RunSummary | undefined;
  /** The same with its error, for a run that is not followed. */
  #fetched: RunSummary | undefined;
  #shown: RunSummary | undefined;
  #suggested: Detail = "heading";
  /** The user's choice, which outranks the suggestion. */
  #isExpanded: boolean | undefined;
  #followed: { body: RunBody; readonly stop: () => void; view?: TailView } | undefined;
  #isSending = false;
  /** The kind of the error that keeps it from following the run. */
  #failure: string | undefined;
  #refusal: { readonly text: string; readonly attempt: number | undefined } | undefined;

  constructor(scene: Scene, id: string, placement: Placement, makeSteps: (parent: string) => Steps) {
    [this.#scene, this.#id, this.#placement, this.#makeSteps] = [scene, id, placement, makeSteps];
    this.#title =
      placement === "alone"
        ? make("span", "title", this.#name)
        : makeButton("title", this.#name, () => this.#choose(this.detail !== "full"));
    if (placement === "alone") this.#title.tabIndex = -1;
    if (placement !== "step") this.#state.setAttribute("role", "status");
    this.#problem.setAttribute("role", "alert");
    this.#cancel = makeButton("button cancel", scene.labels.cancel, () => this.#askToCancel());
    this.#cancelGuard = new Guard(this.#cancel, { mayDrift: true });
    const head = make("div", "head", this.#title, this.#state, this.#attempt, this.#actions.element, this.#cancel);
    if (placement === "listed" && scene.runUrl !== undefined) {
      head.append(
        Object.assign(make("a", "link", scene.labels.open), {
          href: fill(scene.runUrl, { run: encodeURIComponent(id) }),
        }),
      );
    }
    this.element = make("article", placement === "step" ? "step" : "run", head, this.#times, this.#problem);
    scene.hooks.listeners.add(this.#draw);
  }

  /** `summary` is the run's entry in a list. */
  show(detail: Detail, summary?: RunSummary): void {
    if (detail === this.#suggested && summary === this.#summary) return;
    [this.#suggested, this.#summary] = [detail, summary];
    this.#draw();
  }

  stop(): void {
    this.#isStopped = true;
    this.#scene.hooks.listeners.delete(this.#draw);
    clearTimeout(this.#timer);
    this.#unfollow();
  }

  #unfollow(): void {
    this.#followed?.stop();
    this.#followed?.body.stop();
    this.#followed?.body.element.remove();
    this.#followed = undefined;
  }

  get detail(): Detail {
    if (this.#isExpanded === undefined) return this.#suggested;
    if (this.#isExpanded) return "full";
    // A collapsed run still shows a question.
    return this.#suggested === "heading" ? "heading" : "brief";
  }

  #choose(isExpanded: boolean): void {
    this.#isExpanded = isExpanded;
    this.#draw();
  }

  #addBody(): RunBody {
    const body = new RunBody(this.#scene, {
      makeSteps: () => this.#makeSteps(this.#id),
      loadEarlier: () => this.#followed?.view?.loadEarlier?.(),
      act: (request) => this.#send(request),
    });
    body.element.hidden = true;
    this.#times.after(body.element);
    return body;
  }

  #follow(): void {
    const stop = drawEach(tailOf(this.#scene, this.#id), (view) => {
      this.#take(view);
      this.#draw();
    });
    this.#followed = { body: this.#addBody(), stop };
  }

  /** Nothing of a lost run stays in the page, not even hidden. */
  #take(view: TailView): void {
    const followed = this.#followed;
    if (!followed) return;
    if ((followed.view?.run ?? followed.view?.preview) && !(view.run ?? view.preview)) {
      followed.body.stop();
      followed.body.element.remove();
      followed.body = this.#addBody();
      this.#refusal = undefined;
      this.#actions.draw([], false);
      for (const element of [this.#name, this.#state, this.#attempt, this.#problem]) setText(element, "");
      this.element.removeAttribute("aria-label");
    }
    followed.view = view;
  }

  async #fetch(summary: RunSummary): Promise<void> {
    const { site, conversation } = this.#scene;
    const isWanted = (): boolean => this.#fetched === summary && !this.#isStopped;
    this.#fetched = summary;
    // Without a reply, the run is shown as queued.
    const reply = await enqueue(
      site,
      async () => isWanted() && new RunRequests(site.client, conversation).get(this.#id, false),
    ).catch(() => undefined);
    if (!reply || !isWanted() || reply.run.rev !== summary.rev) return;
    this.#fetched = reply.run;
    this.#draw();
  }

  /** The list's entry. If the run may await a retry, it is replaced by one that has the error. */
  #entry(): RunSummary | undefined {
    const summary = this.#summary;
    if (!summary || !mayAwaitRetry(summary)) return summary;
    if (this.#fetched?.rev === summary.rev) return this.#fetched;
    if (!this.#followed) void this.#fetch(summary);
    return summary;
  }

  /** The list can learn of a completion first. It is not shown above a partial text, or that of an earlier attempt. */
  #awaitsText(view: TailView | undefined): boolean {
    const isFollowing = view?.state === "live" || view?.state === "catching up";
    return isFollowing && view.run !== undefined && this.#summary?.state === "completed";
  }

  readonly #draw = (): void => {
    if (this.#isStopped) return;
    if (isLinked(this.#id)) this.#isExpanded ??= true;
    keepingFocus(this.element, this.#title, () => {
      const detail = this.detail;
      if (detail === "heading") this.#unfollow();
      else if (!this.#followed) this.#follow();
      const { body, view } = this.#followed ?? {};
      const run = view?.run ?? view?.preview;
      const isCurrent = run && (run.rev >= (this.#summary?.rev ?? 0) || this.#awaitsText(view));
      const newest = isCurrent ? run : this.#entry();
      this.#shown = newest;
      this.#drawTimes();
      this.element.hidden = !newest;
      if (!newest) return;
      const isEnabled = !this.#isSending && view?.state !== "offline" && view?.state !== "ended";
      this.#drawHead(newest, detail);
      const isCollapsedStep = this.#placement === "step" && detail !== "full";
      const canCancel = run?.canControl && run.cancelable && !hasEnded(newest.state) && !newest.cancelRequested;
      this.#cancel.hidden = isCollapsedStep || !canCancel;
      this.#cancelGuard.draw(!this.#cancel.hidden, isEnabled, `${newest.attempt} ${titleOf(newest)}`);
      if (body && !run) body.element.hidden = true;
      if (run) body?.draw(run, { isExpanded: detail === "full", isEnabled, isStale: newest.attempt > run.attempt });
      this.#actions.draw(this.#scene.hooks.actionsOf(newest), !this.#isSending);
      this.#advance(newest.state === "completed" ? 1 : (body?.fraction ?? 0));
      const cannotFollow = view?.state === "ended" ? !run : view?.reason instanceof LimitError;
      const failure = this.#placement !== "alone" && cannotFollow ? view?.reason : undefined;
      const refusal = this.#refusal?.attempt === newest.attempt ? this.#refusal.text : "";
      setText(this.#problem, failure ? textOf(failure, this.#scene.labels) : refusal);
      const reported = this.#failure;
      this.#failure = failure?.kind;
      if (failure && failure.kind !== reported) this.#scene.emit("statuswire-error", { error: failure });
    });
  };

  #advance(fraction: number): void {
    if (fraction === this.fraction) return;
    this.fraction = fraction;
    this.element.dispatchEvent(new Event("advance", { bubbles: true }));
  }

  #drawTimes(): void {
    const run = this.#shown;
    const text = run
      ? timesOf(run, Date.now(), this.#placement === "step", this.#scene.labels, this.#scene.locale)
      : "";
    setText(this.#times, text);
    clearTimeout(this.#timer);
    if (run && text && !hasEnded(run.state)) this.#timer = setTimeout(() => this.#drawTimes(), 1_000);
  }

  #drawHead(run: RunSummary, detail: Detail): void {
    const { labels } = this.#scene;
    const state = shownStateOf(run);
    setText(this.#name, titleOf(run));
    // A later server may know another end.
    setText(this.#state, labels[awaitsRetry(run) ? "queuedForRetry" : state] ?? state);
    setNames(this.#state, `state ${state === "timedOut" ? "timed-out" : state}${awaitsRetry(run) ? " retrying" : ""}`);
    setText(this.#attempt, triesOf(run, labels));
    this.element.setAttribute(
      "aria-label",
      fill(this.#placement === "step" ? labels.step : labels.run, { title: titleOf(run) }),
    );
    if (this.#placement !== "alone") this.#title.setAttribute("aria-expanded", `${detail === "full"}`);
  }

  #askToCancel(): void {
    const view = this.#followed?.view;
    if (view?.run && this.#scene.emit("statuswire-cancel", { run: view.run })) {
      this.#send((runs) => runs.cancel(this.#id));
    }
  }

  #send(request: RunRequest): void {
    void this.#act(() => this.#scene.send(request));
  }

  async #act(work: () => unknown): Promise<void> {
    const attempt = this.#shown?.attempt;
    [this.#isSending, this.#refusal] = [true, undefined];
    this.#choose(true); // the user wants to see what follows
    try {
      await work();
    } catch (thrown) {
      const error = thrown instanceof Error ? thrown : new Error(String(thrown));
      this.#refusal = { text: textOf(error, this.#scene.labels), attempt };
      this.#scene.emit("statuswire-error", { error });
    }
    this.#isSending = false;
    this.#draw();
  }
}
