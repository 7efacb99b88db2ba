// What a followed run shows below its heading: progress, steps, text, questions, outcome and statuses.

import { entryOf, hasEnded, type Question, type Run, shownAttempt } from "../runs/run.ts";
import { arrange, make, setNames, setText } from "./dom.ts";
import { JobBar } from "./job-bar.ts";
import { linkOf, setUrl } from "./links.ts";
import { canShowMarkdown, MarkdownView } from "./markdown.ts";
import { ProgressView } from "./progress.ts";
import { QuestionView } from "./question.ts";
import type { RunRequest, Scene, View } from "./scene.ts";
import { StatusList } from "./statuses.ts";
import { PartView } from "./text.ts";
import { countsOf, errorOf, failuresOf, outcomeOf, shorten, stopsOf, textsOf } from "./words.ts";

export interface BodyOptions {
  /** False omits the text, the statuses and the list of steps. */
  readonly isExpanded: boolean;
  /** Whether an answer can be sent now. */
  readonly isEnabled: boolean;
  /** The list knows of a later attempt than the run does. */
  readonly isStale: boolean;
}

export interface Steps extends View {
  /** The completed steps, plus the finished fractions of others. The event `advance` bubbles when it changes. */
  done(): number;
  /** The number of steps if it is known in advance, or 0. It has the same event. */
  planned(): number;
}

export interface BodyActions {
  readonly makeSteps: () => Steps;
  readonly loadEarlier: () => void;
  /** Sends a request, and shows its refusal. */
  readonly act: (request: RunRequest) => void;
}

export class RunBody implements View {
  readonly element: HTMLElement;
  readonly #scene: Scene;
  readonly #actions: BodyActions;
  readonly #progress: ProgressView;
  readonly #counts: ProgressView;
  readonly #stepList = make("div", "stack");
  readonly #partList = make("div", "stack");
  readonly #questionList = make("div", "stack");
  readonly #bar = new JobBar();
  readonly #stops = make("bdi", "note stopped-early");
  readonly #failures = make("bdi", "note failed-attempts");
  readonly #error = make("bdi", "error");
  readonly #outcome = make("bdi", "note outcome");
  readonly #link = make("a", "button primary result-link");
  readonly #statuses: StatusList;
  #steps: Steps | undefined;
  #parts = new Map<string, PartView | MarkdownView>();
  #questions = new Map<string, QuestionView>();
  #run: Run | undefined;

  constructor(scene: Scene, actions: BodyActions) {
    this.#scene = scene;
    this.#actions = actions;
    this.#progress = new ProgressView(scene.labels);
    this.#counts = new ProgressView(scene.labels);
    this.#statuses = new StatusList(scene);
    this.#stepList.addEventListener("advance", () => this.#drawCounts());
    // The statuses come last, so that new ones do not move the buttons of a question.
    this.element = make(
      "div",
      "stack body",
      this.#progress.element,
      this.#counts.element,
      this.#stepList,
      this.#partList,
      this.#stops,
      this.#questionList,
      this.#failures,
      this.#error,
      this.#outcome,
      this.#link,
      this.#statuses.element,
    );
  }

  /** How much of its work the run has reported as done, from 0 to 1. */
  get fraction(): number {
    return this.#progress.fraction;
  }

  draw(run: Run, { isExpanded, isEnabled, isStale }: BodyOptions): void {
    const { labels, hooks } = this.#scene;
    this.#run = run;
    const progress = hasEnded(run.state) ? undefined : run.progress;
    this.#progress.draw(shorten(progress?.text ?? "", 280), progress?.metadata.step, progress?.metadata.total_steps);
    this.#drawSteps(run, isExpanded);
    if (isExpanded) this.#statuses.follow(run);
    else this.#statuses.stop();
    this.#drawParts(isExpanded ? textsOf(run) : [], run);
    setText(this.#stops, stopsOf(run, labels));
    setText(this.#failures, failuresOf(run, labels));
    setText(this.#error, isStale ? "" : errorOf(run, labels));
    setNames(this.#error, run.queued ? "error note" : "error");
    const link = isStale ? undefined : linkOf(run.result);
    this.#link.hidden = !link;
    setText(this.#link, link ? shorten(link.text, 200) || labels.openResult : "");
    if (link) setUrl(this.#link, link.href);
    setText(this.#outcome, isStale ? "" : outcomeOf(run, labels, hooks.nameOf, link !== undefined));
    this.#drawQuestions(run, isEnabled);
    this.element.hidden = false;
  }

  stop(): void {
    this.#statuses.stop();
    this.#stopSteps();
  }

  #stopSteps(): void {
    this.#steps?.stop();
    this.#steps = undefined;
  }

  #drawSteps({ children }: Run, isExpanded: boolean): void {
    if (children && isExpanded) this.#steps ??= this.#actions.makeSteps();
    else this.#stopSteps();
    arrange(this.#stepList, this.#steps ? [this.#steps.element] : []);
    this.#drawCounts();
  }

  #drawCounts(): void {
    const run = this.#run;
    if (!run?.children) return this.#counts.draw("");
    const { labels } = this.#scene;
    const { completed } = run.children;
    const counted: number = Object.values(run.children).reduce((sum: number, count: number) => sum + count);
    const planned = this.#steps?.planned() ?? 0;
    const total = Math.max(counted, planned); // either can be the first to know of a step
    const done = Math.max(completed, this.#steps?.done() ?? 0);
    const isKnown = planned > 0 || run.state === "completed";
    const fraction = isKnown ? this.#bar.advance(shownAttempt(run), done / total) : undefined;
    const text = `${labels.steps}: ${countsOf(run.children, labels)}`;
    this.#counts.draw(text, completed, fraction === undefined ? 0 : total);
    this.#counts.fillTo(fraction || 0);
  }

  #drawParts(parts: readonly (readonly [string, string])[], run: Run): void {
    const { omitted = {} } = run;
    this.#parts = new Map(
      parts.map(([name, text]) => {
        const Kind =
          this.#scene.isMarkdown && !entryOf(omitted, name) && canShowMarkdown(name, text) ? MarkdownView : PartView;
        const known = this.#parts.get(name);
        return [name, known instanceof Kind ? known : new Kind(name, this.#scene.labels, this.#actions.loadEarlier)];
      }),
    );
    arrange(
      this.#partList,
      Array.from(this.#parts.values(), ({ element }) => element),
    );
    for (const [name, text] of parts) this.#parts.get(name)?.draw(text, parts.length > 1, run);
  }

  #drawQuestions(run: Run, isEnabled: boolean): void {
    const known = this.#questions;
    const added: Question[] = [];
    this.#questions = new Map();
    for (const question of Object.values(run.questions).toSorted((a, b) => a.askedAt.getTime() - b.askedAt.getTime())) {
      // An id can be asked again, and what the user typed or focused belongs to the earlier question.
      const key = JSON.stringify([question.id, question.askedAt, question.text, question.options]);
      const view =
        known.get(key) ?? new QuestionView(question, this.#scene, (value) => this.#answer(key, question, value));
      view.draw(question, isEnabled);
      this.#questions.set(key, view);
      if (!known.has(key) && question.state === "open") added.push(question);
    }
    arrange(
      this.#questionList,
      Array.from(this.#questions.values(), ({ element }) => element),
    );
    for (const question of added) queueMicrotask(() => this.#scene.emit("statuswire-question", { run, question }));
  }

  #answer(key: string, question: Question, value: string): void {
    const run = this.#run;
    if (!run || !this.#scene.emit("statuswire-answer", { run, question, value })) return;
    this.#actions.act(async (runs) => {
      // The check of the user has taken a moment.
      if (!this.#questions.has(key)) throw new Error(this.#scene.labels.closed);
      await runs.answer(run.id, question.id, value, run.attempt);
    });
  }
}
