// Promises with an end that somebody else decides.

import { ClosedError } from "./errors.ts";
import { onSilence, type Peer } from "./silence.ts";

export interface Deferred<T> {
  readonly promise: Promise<T>;
  resolve(value: T): void;
  reject(reason: unknown): void;
}

export function deferred<T>(): Deferred<T> {
  let resolve!: (value: T) => void;
  let reject!: (reason: unknown) => void;
  const promise = new Promise<T>((yes, no) => {
    resolve = yes;
    reject = no;
  });
  promise.catch(() => {}); // whoever waits for it hears of it
  return { promise, resolve, reject };
}

/** Resolves after this time, or as soon as the signal goes off. */
export async function pause(millis: number, signal: AbortSignal): Promise<void> {
  const { promise, resolve } = deferred<void>();
  await within(unlessAborted(promise, signal), millis).catch(() => resolve());
}

/** Why a signal went off. React Native's do not say it. */
export function reasonOf(signal: AbortSignal): unknown {
  return "reason" in signal ? signal.reason : new ClosedError("the operation was aborted");
}

/** Throws the reason of a signal that went off. */
export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted) throw reasonOf(signal);
}

/** The promise's outcome, or a rejection with the signal's reason when that comes first. */
export async function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (!signal) return promise;
  const aborted = deferred<never>();
  const abort = (): void => aborted.reject(reasonOf(signal));
  if (signal.aborted) abort();
  signal.addEventListener("abort", abort);
  try {
    return await Promise.race([promise, aborted.promise]);
  } finally {
    signal.removeEventListener("abort", abort);
  }
}

/** The promise's outcome, or a rejection with `late()` when that takes too long. Data from `peer` restarts the wait. */
export async function within<T>(promise: Promise<T>, millis: number, late = (): Error => new Error(`timed out after ${millis} ms`), peer: Peer = {}): Promise<T> {
  const bound = deferred<never>();
  const cancel = onSilence(peer, millis, () => bound.reject(late()));
  try {
    return await Promise.race([promise, bound.promise]);
  } finally {
    cancel();
  }
}

/**
 * The same outcome. A rejection by which the application has ended it itself, by the
 * signal or by closing the client, is no uncaught error when nobody waits any more:
 * a component that has gone, for instance.
 */
export function leavingQuietly<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  const outcome = new Promise<T>((resolve, reject) => {
    promise.then(resolve, (error: unknown) => {
      if (signal?.aborted || error instanceof ClosedError) outcome.catch(() => {});
      reject(error);
    });
  });
  return outcome;
}
