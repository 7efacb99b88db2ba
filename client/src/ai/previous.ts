// What a chat's next message says about its previous request.

import type { UIMessage } from "ai";
import { decisionsOf } from "./approvals.ts";
import { concluded } from "./parts.ts";

/**
 * The SDK keeps a decision in its message even if the request failed.
 * Once the chat has moved on, it must not be claimed again.
 */
export class RejectedDecisions {
  readonly #ids = new Set<string>();

  add(message: UIMessage | undefined): void {
    for (const { id } of decisionsOf(message)) this.#ids.add(id);
  }

  /** A Stop has withdrawn the answers to these questions. */
  addIds(ids: readonly string[]): void {
    for (const id of ids) this.#ids.add(id);
  }

  withdraw<M extends UIMessage>(messages: readonly M[]): M[] {
    return messages.map((message) =>
      message !== messages.at(-1) && decisionsOf(message).some(({ id }) => this.#ids.has(id))
        ? concluded(message)
        : message,
    );
  }
}
