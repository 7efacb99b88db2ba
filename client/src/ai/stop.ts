// Tells a user's Stop from leaving the chat. Both reach a transport as the same aborted signal,
// because `useChat` of SDK 7 calls `stop()` when its component unmounts or its id changes.

import { onAbort } from "./output.ts";

let detected: Promise<boolean> | undefined;

/** Whether an abort can only be a Stop: outside a page, where no component unmounts, and with SDK 6. */
export function abortIsStop(): Promise<boolean> | boolean {
  return typeof window === "undefined" || (detected ??= isVersion6());
}

/** The SDK is an optional peer, so it is not imported statically. Version 7.0.0 added this export. */
async function isVersion6(): Promise<boolean> {
  try {
    const { isReasoningFileUIPart } = (await import("ai")) as { isReasoningFileUIPart?: unknown };
    return isReasoningFileUIPart === undefined;
  } catch {
    return false; // a lost Stop costs less than a lost answer
  }
}

/** How one request of a chat ends early. */
export class Ending {
  readonly #left = new AbortController();
  readonly #stopped = new AbortController();
  readonly #cancels: Promise<unknown>[] = [];
  /** The id that was sent to the back end. */
  runId: string | undefined;

  /** `isStop` is asked when the SDK's signal is aborted. */
  constructor(signal: AbortSignal | undefined, isStop: () => Promise<boolean>) {
    onAbort(signal, () => {
      this.#left.abort(signal?.reason);
      void isStop().then((is) => is && this.#stopped.abort());
    });
  }

  /** Aborted when the chat reads no more. */
  get left(): AbortSignal {
    return this.#left.signal;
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
