// What a chat's next message says about its previous request.

import type { UIMessage } from "ai";
import { decisionsOf } from "./approvals.ts";
import { concluded } from "./parts.ts";
import type { Ending } from "./stop.ts";

/** Finds the Stops that could not be told from leaving: a chat that sends again has not been left. */
export class LateStops {
  /** The newest request of each chat. */
  readonly #requests = new Map<string, { readonly ending: Ending; readonly prompt: UIMessage | undefined }>();

  /** A page that comes back resumes, so an abort before this was leaving. */
  resumed(chatId: string, ending: Ending): void {
    this.#requests.set(chatId, { ending, prompt: undefined });
  }

  sent(chatId: string, ending: Ending, messages: readonly UIMessage[]): void {
    const before = this.#requests.get(chatId);
    // Only the same chat has the same message objects.
    if (before?.ending.left.aborted && (before.prompt === undefined || messages.includes(before.prompt))) {
      void before.ending.stop();
    }
    this.#requests.set(chatId, { ending, prompt: messages.findLast(({ role }) => role === "user") });
  }
}

/**
 * The SDK keeps a decision in its message even if the request failed.
 * Once the chat has moved on, it must not be claimed again.
 */
export class RejectedDecisions {
  readonly #ids = new Set<string>();

  add(message: UIMessage | undefined): void {
    for (const { id } of decisionsOf(message)) this.#ids.add(id);
  }

  withdraw<M extends UIMessage>(messages: readonly M[]): M[] {
    return messages.map((message) =>
      message !== messages.at(-1) && decisionsOf(message).some(({ id }) => this.#ids.has(id))
        ? concluded(message)
        : message,
    );
  }
}
