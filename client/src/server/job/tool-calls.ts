// Follows an agent's tool calls, because a UI message stream does not say that a stop condition has ended it. Pure.

import type { EarlyStop } from "../../runs/early-stop.ts";
import type { ModelEvent } from "./model-events.ts";
import { earlyStopOf } from "./model-reasons.ts";

export class ToolCalls {
  /** The calls that have no result. At the end, they wait for an approval or for the application. */
  readonly #open = new Set<unknown>();
  #hasResults = false;

  /** Takes every event of a stream, and returns the early stop that it implies. */
  stopAt({ earlyStop, toolCall, toolResult, endsAtTools }: ModelEvent): EarlyStop | undefined {
    if (toolCall !== undefined) this.#open.add(toolCall);
    if (this.#open.delete(toolResult)) this.#hasResults = true;
    const isAtCondition = endsAtTools && this.#hasResults && this.#open.size === 0;
    return isAtCondition ? earlyStopOf("stop-condition") : earlyStop;
  }
}
