// A run's question: a button for each option, or a text field if it has none.

import type { Question } from "../runs/run.ts";
import { keepKeys, make, makeButton, setNames, setText } from "./dom.ts";
import { Guard } from "./guard.ts";
import { fill, type Labels } from "./labels.ts";
import type { Scene } from "./scene.ts";
import { timeOf } from "./times.ts";
import { detailsOf, noteOf, shorten } from "./words.ts";

export class QuestionView {
  readonly element: HTMLElement;
  readonly #scene: Scene;
  readonly #controls: HTMLElement;
  readonly #guards: readonly Guard[];
  readonly #note = make("bdi", "note");
  readonly #deadline = make("bdi", "note deadline");

  constructor(question: Question, scene: Scene, answer: (value: string) => void) {
    const { text, options } = question;
    const { labels } = scene;
    this.#scene = scene;
    const details = make(
      "dl",
      "details",
      ...detailsOf(question, scene.details).flatMap(([name, value]) => [
        make("dt", "", make("bdi", "", name)),
        make("dd", "", make("bdi", "", value)),
      ]),
    );
    const buttons = options.map((option, i) =>
      makeButton(i === 0 ? "button primary" : "button", make("bdi", "", option), () => answer(option)),
    );
    this.#controls = options.length > 0 ? make("div", "controls", ...buttons) : makeField(labels, answer);
    const field = this.#controls.querySelector("input");
    this.#guards = Array.from(
      this.#controls.querySelectorAll("button"),
      (button) => new Guard(button, field ? { field } : {}),
    );
    this.element = make(
      "div",
      "question",
      make("bdi", "question-text", text),
      details,
      this.#controls,
      make("div", "notes", this.#note, this.#deadline),
    );
    this.element.setAttribute("role", "group");
    this.element.setAttribute("aria-label", shorten(text, 200));
  }

  /** While `isEnabled` is false, the controls stay in place but do nothing. */
  draw(question: Question, isEnabled: boolean): void {
    setNames(this.element, question.state === "open" ? "question open" : "question");
    this.#controls.hidden = question.state !== "open" || !question.canAnswer;
    for (const guard of this.#guards) guard.draw(!this.#controls.hidden, isEnabled);
    const { labels, locale, hooks } = this.#scene;
    setText(this.#note, noteOf(question, labels, hooks.nameOf));
    setText(
      this.#deadline,
      question.state === "open" ? fill(labels.deadline, { time: timeOf(question.expiresAt, locale) }) : "",
    );
  }
}

function makeField(labels: Labels, answer: (value: string) => void): HTMLElement {
  const input = make("input", "input");
  input.required = true;
  input.autocomplete = "off";
  input.setAttribute("aria-label", labels.answer);
  keepKeys(input);
  const send = make("button", "button primary", labels.send);
  const form = make("form", "controls", input, send);
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    if (send.getAttribute("aria-disabled") !== "true") answer(input.value);
  });
  return form;
}
