// Reads what an agent produces, and keeps its errors from users.

import { unlessAborted } from "../deferred.ts";

export type Source<T> = ReadableStream<T> | AsyncIterable<T>;

/** Stops at the signal even if the source ignores it. */
export async function* untilAborted<T>(pending: Promise<Source<T>>, signal: AbortSignal): AsyncGenerator<T, void, void> {
  const opening = pending.then(iteratorOf);
  try {
    const iterator = await unlessAborted(opening, signal);
    while (!signal.aborted) {
      const next = await unlessAborted(iterator.next(), signal);
      if (next.done === true) return;
      yield next.value;
    }
  } finally {
    opening.then((iterator) => iterator.return?.()).catch(() => {});
  }
}

function iteratorOf<T>(source: Source<T>): AsyncIterator<T, unknown> {
  if (!("getReader" in source)) return source[Symbol.asyncIterator]();
  const reader = source.getReader();
  return { next: () => reader.read() as Promise<IteratorResult<T, unknown>>, return: async () => ({ done: true, value: await reader.cancel() }) };
}

const hidden = "An error occurred.";

export function logError(error: unknown): string {
  console.error(error);
  return hidden;
}

/** Gives the error to the application, and returns the text for users. */
export function report(onError: (error: unknown) => string, error: unknown): string {
  try {
    return onError(error) || hidden;
  } catch (thrown) {
    return logError(thrown);
  }
}
