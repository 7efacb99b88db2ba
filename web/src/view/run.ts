// The card of one run: its state, text, progress, questions and Cancel. Elements stay in place
// between draws, so that focus, selection and scrolling survive while text arrives.

import { hasEnded, type Run, type RunState, type RunView } from "@statuswire/client/runs";
import { plain, progressOf, shorten } from "../status.ts";
import { sentence } from "../words.ts";
import { foreign, make, setText } from "./dom.ts";
import { makeProgress } from "./progress.ts";
import { makeQuestion } from "./question.ts";

export interface RunCard {
  readonly element: HTMLElement;
  /** Without `isConnected` it offers no action. */
  draw(run: Run, view: RunView, isConnected: boolean): void;
}

const stateWords: Readonly<Record<RunState | "queued", string>> = {
  queued: "Queued",
  running: "Running",
  waiting: "Waiting",
  completed: "Completed",
  failed: "Failed",
  cancelled: "Cancelled",
  timed_out: "Timed out",
};

/** A queued parent is at work while one of its steps is. */
function shownStateOf({ state, queued, children }: Run): RunState | "queued" {
  if (state !== "running" || !queued || children?.running) return state;
  return children?.waiting ? "waiting" : "queued";
}

/** Of a longer part only the end is drawn. */
const partLimit = 20_000;
const lineLimit = 280;

export function makeRunCard(): RunCard {
  const name = foreign("");
  const title = make("h3", "run-title", name);
  title.tabIndex = -1;
  const state = make("span", "run-state");
  const cancel = make("button", "small", "Cancel");
  cancel.type = "button";
  const parts = make("div", "run-parts");
  const progress = make("div", "run-progress hue-tool");
  const questions = make("div", "run-questions");
  const outcome = foreign("");
  const problem = make("p", "form-error");
  problem.setAttribute("role", "alert");
  const element = make("article", "card run", make("div", "run-head", title, state, cancel), parts, progress, questions, make("p", "quiet run-outcome", outcome), problem);

  const partViews = new Map<string, (text: string, isNamed: boolean) => void>();
  const questionViews = new Map<string, ReturnType<typeof makeQuestion>>();
  let current: RunView | undefined;
  let drawnProgress: Run["progress"];
  let drawnAttempt = 0;
  let refusal = "";

  const act = async (request: Promise<void> | undefined): Promise<void> => {
    refusal = await Promise.resolve(request).then(() => "", (error: Error) => sentence(error.message));
    setText(problem, refusal);
  };
  cancel.addEventListener("click", () => void act(current?.cancel()));

  function draw(run: Run, view: RunView, isConnected: boolean): void {
    current = view;
    const focused = element.contains(document.activeElement) ? document.activeElement : null;
    const isOpen = !hasEnded(run.state);
    const canAct = isOpen && isConnected && view.state !== "ended";
    setText(name, run.title.trim() || run.id);
    const shownState = shownStateOf(run);
    setText(state, isOpen && run.cancelRequested ? "Cancelling…" : stateWords[shownState]);
    state.dataset["state"] = shownState;
    element.setAttribute("aria-label", `Run: ${name.textContent}`);
    cancel.hidden = !canAct || !run.canControl || !run.cancelable || run.cancelRequested;

    if (run.attempt !== drawnAttempt) {
      drawnAttempt = run.attempt;
      for (const views of [partViews, questionViews]) views.clear();
      for (const parent of [parts, questions]) parent.replaceChildren();
    }
    const texts = Object.entries(run.parts);
    for (const [part, text] of texts) {
      if (!partViews.has(part)) partViews.set(part, makePart(parts, part));
      partViews.get(part)?.(text, texts.length > 1);
    }
    const shownProgress = isOpen ? run.progress : undefined;
    if (shownProgress !== drawnProgress) progress.replaceChildren(...describeProgress((drawnProgress = shownProgress)));
    for (const question of Object.values(run.questions).toSorted((a, b) => a.askedAt.getTime() - b.askedAt.getTime())) {
      if (!questionViews.has(question.id)) questionViews.set(question.id, makeQuestion(questions, question, (value) => void act(current?.answer(question.id, value))));
      questionViews.get(question.id)?.(question, canAct && question.canAnswer === true);
    }
    setText(outcome, shorten(outcomeOf(run), lineLimit));
    setText(problem, view.reason && isConnected ? sentence(view.reason.message) : refusal);
    if (focused && (!focused.isConnected || focused.closest("[hidden]"))) title.focus({ preventScroll: true });
  }
  return { element, draw };
}

function makePart(parent: HTMLElement, name: string): (text: string, isNamed: boolean) => void {
  const label = make("p", "quiet", name);
  const content = document.createTextNode("");
  const box = make("div", "run-text", content);
  box.dir = "auto";
  box.tabIndex = 0; // it scrolls
  box.setAttribute("role", "group");
  box.setAttribute("aria-label", `Text of ${name}`);
  parent.append(label, box);
  let drawn = "";
  return (text, isNamed) => {
    label.hidden = !isNamed;
    if (text === drawn) return;
    const isAtEnd = box.scrollHeight - box.scrollTop - box.clientHeight < 8;
    if (text.length > partLimit) content.data = `… ${text.slice(-partLimit).replace(/^[\uDC00-\uDFFF]/, "")}`;
    else if (text.startsWith(drawn)) content.appendData(text.slice(drawn.length));
    else content.data = text;
    drawn = text;
    if (isAtEnd) box.scrollTop = box.scrollHeight;
  };
}

function describeProgress(status: Run["progress"]): HTMLElement[] {
  if (status === undefined) return [];
  const progress = progressOf(status);
  return [make("p", "quiet one-line", foreign(shorten(status.text, lineLimit))), ...(progress ? [makeProgress(progress)] : [])];
}

function outcomeOf({ state, error, result, cancelledBy }: Run): string {
  const cancelled = state === "cancelled" && cancelledBy !== undefined ? `Cancelled by ${cancelledBy}.` : "";
  if (error !== undefined) return `${cancelled} Error: ${plain(error)}`.trimStart();
  if (state === "timed_out") return "The worker stopped responding.";
  return cancelled || (result === undefined ? "" : `Result: ${plain(result)}`);
}
