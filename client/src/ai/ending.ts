// How one request of a chat ends early. The SDK aborts its signal both for a Stop and when the user
// leaves the chat, so an abort only ends the reading. The answer is cancelled by `stop` alone.

import { onAbort } from "./output.ts";

export class Ending {
  readonly #left = new AbortController();
  readonly #stopped = new AbortController();
  readonly #cancels: Promise<unknown>[] = [];
  /** The id that was sent to the back end. */
  runId: string | undefined;

  constructor(signal: AbortSignal | undefined) {
    onAbort(signal, () => this.#left.abort(signal?.reason));
  }

  /** Aborted when the chat reads no more. */
  get left(): AbortSignal {
    return this.#left.signal;
  }

  /** Aborted at a Stop. */
  get stopped(): AbortSignal {
    return this.#stopped.signal;
  }

  /** `cancel` is called at a Stop, or now if there has been one. It resolves with its refusal, if any. */
  onStop(cancel: () => Promise<unknown>): void {
    onAbort(this.#stopped.signal, () => this.#cancels.push(cancel()));
  }

  /** Resolves with the results of the cancels that it causes at once. */
  stop(): Promise<unknown[]> {
    this.#stopped.abort();
    this.#left.abort();
    return Promise.all(this.#cancels);
  }
}
