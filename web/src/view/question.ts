// A run's question: a button for each option, or a text field if it has none.

import type { Question } from "@statuswire/client/runs";
import { plain, shorten } from "../status.ts";
import { foreign, make, setText } from "./dom.ts";

/** Adds the question to `parent`, and returns what draws its state. */
export function makeQuestion(parent: HTMLElement, { text, options }: Question, answer: (value: string) => void): (question: Question, canAnswer: boolean) => void {
  const controls = options.length > 0 ? make("div", "buttons", ...options.map((option, i) => makeOption(option, i === 0, answer))) : makeField(answer);
  const outcome = foreign("");
  const note = make("p", "quiet", outcome);
  const element = make("div", "question", make("p", "question-text", foreign(text)), controls, note);
  element.setAttribute("role", "group");
  element.setAttribute("aria-label", shorten(text, 200));
  parent.append(element);
  return (question, canAnswer) => {
    element.dataset["state"] = question.state;
    controls.hidden = question.state !== "open" || !canAnswer;
    note.hidden = !controls.hidden && question.approvers === undefined;
    setText(outcome, outcomeOf(question));
  };
}

function makeOption(option: string, isFirst: boolean, answer: (value: string) => void): HTMLElement {
  const button = make("button", isFirst ? "primary" : "", foreign(option));
  button.type = "button";
  button.addEventListener("click", () => answer(option));
  return button;
}

function makeField(answer: (value: string) => void): HTMLElement {
  const input = make("input", "");
  input.type = "text";
  input.required = true;
  input.setAttribute("aria-label", "Your answer");
  const form = make("form", "buttons", input, make("button", "", "Send"));
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    answer(input.value);
  });
  return form;
}

function outcomeOf({ state, answer, approvers }: Question): string {
  if (answer) return `${answer.user} answered: ${shorten(plain(answer.value), 280)}`;
  if (state !== "open") return state === "expired" ? "Nobody answered in time." : "The question was closed before an answer.";
  return approvers ? `No answer yet. ${approvers.length > 0 ? `Only ${shorten(approvers.join(", "), 280)}` : "Nobody"} may answer.` : "No answer yet.";
}
