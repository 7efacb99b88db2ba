// Importing this defines <statuswire-run>, which shows a run or a conversation's runs. Without a
// DOM it defines nothing.

import type { RunEventMap } from "./element/events.ts";
import { RunElement } from "./element/run-element.ts";

export type { RunEventDetails, RunEventMap } from "./element/events.ts";
export type { RunAction } from "./element/hooks.ts";
export type { Labels } from "./element/labels.ts";
export { RunElement };

// A page may load both the server's script and this package.
if (globalThis.customElements && !customElements.get("statuswire-run")) {
  customElements.define("statuswire-run", RunElement);
}

declare global {
  interface HTMLElementTagNameMap {
    "statuswire-run": RunElement;
  }
  interface GlobalEventHandlersEventMap extends RunEventMap {}
}
