// The buttons that a page adds to a run.

import { arrange, make, makeButton } from "./dom.ts";
import { Guard } from "./guard.ts";
import type { RunAction } from "./hooks.ts";

export class ActionList {
  readonly element = make("div", "controls actions");
  readonly #act: (work: () => unknown) => void;
  #actions: readonly RunAction[] = [];
  #buttons: { readonly button: HTMLElement; readonly guard: Guard }[] = [];

  constructor(act: (work: () => unknown) => void) {
    this.#act = act;
  }

  draw(actions: readonly RunAction[], isEnabled: boolean): void {
    this.#buttons = actions.map(({ label }, i) => {
      const known = this.#buttons[i];
      if (known?.button.textContent === label) return known;
      const button = makeButton("button action", label, () => this.#act(() => this.#actions[i]?.onClick()));
      return { button, guard: new Guard(button, { mayDrift: true }) };
    });
    this.#actions = actions;
    arrange(
      this.element,
      this.#buttons.map(({ button }) => button),
    );
    for (const { guard } of this.#buttons) guard.draw(true, isEnabled);
  }
}
