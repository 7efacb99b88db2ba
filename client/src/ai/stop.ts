// Tells a user's Stop from leaving the chat. Both reach a transport as the same aborted signal,
// because React's `useChat` of SDK 7 calls `stop()` when its component unmounts or its id changes.
// It does so only for a chat that it has made itself, whose transport it wraps.
//
// SDK 6 does the same since @ai-sdk/react 3.0.343, which no export reveals. Pages for SDK 6 rely on
// `stop()` to cancel, so there it still does, with a warning.
//
// Guessing is deprecated, and remains for programs that do not set `stopCancels`.

import { onAbort } from "./output.ts";

let detected: Promise<boolean> | undefined;

/**
 * Call it from a method of the transport, before any `await`. The result says, at an abort, whether that
 * counts as a Stop: outside a page, with SDK 6, or if the SDK's chat called the transport without a wrapper.
 */
export function stopTest(method: string, onGuess: () => void): () => Promise<boolean> {
  const isCertain = typeof window === "undefined" || isCalledByChat(method);
  if (!isCertain) detected ??= isVersion6(); // so that a Stop does not wait for it
  return async () => {
    // SDK 7's `dispose` is for leaving, and calls `stop`.
    const isStop = (isCertain && !/\bdispose\b/.test(callerOf("stop"))) || (await (detected ??= isVersion6()));
    if (!isCertain) onGuess();
    else if (typeof window !== "undefined") void (detected ??= isVersion6()).then((isOld) => isOld || onGuess());
    return isStop;
  };
}

const warning =
  "Statuswire: chatTransport without stopCancels is deprecated, because it cannot always tell a Stop from leaving the chat. " +
  "Pass stopCancels: false, and call transport.cancel(chatId) for Stop.";

export function warnOnce(): () => void {
  let hasWarned = false;
  return () => {
    if (!hasWarned) console.warn(warning);
    hasWarned = true;
  };
}

/** The frame that called the innermost function of this name; "" if the stack does not show it. */
function callerOf(name: string): string {
  const frames = (new Error().stack ?? "").split("\n").map((frame) => frame.replace(/[(@].*/, ""));
  return frames.find((_, index) => new RegExp(`\\b${name}\\b`).test(frames[index - 1] ?? "")) ?? "";
}

/** Safari drops the frames of tail calls, and so the wrapper's. There, the stack proves nothing. */
function isCalledByChat(method: string): boolean {
  const probe = {
    wrapper: (): boolean => probe.wrapped(),
    wrapped: (): boolean => callerOf("wrapped").indexOf("wrapper") >= 0,
  };
  return probe.wrapper() && /\bmakeRequest(Impl)?\b/.test(callerOf(method));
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
