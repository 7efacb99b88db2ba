// Loads a part of the element, also if it is first needed while its server restarts.

import { retryMillis } from "../context.ts";

export function untilLoaded<T>(load: () => Promise<T>, attempt = 0): Promise<T> {
  return load().catch(async () => {
    await new Promise((resolve) => setTimeout(resolve, retryMillis(attempt, undefined)));
    return untilLoaded(load, attempt + 1);
  });
}
