// Waits for a condition. It imports its clock, which a test's fake timers usually leave alone.

import { uptime } from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

const limitSeconds = 60;
const intervalMillis = 10;

/** Resolves with the first value that is not undefined, or with undefined after a minute. */
export async function poll<T>(read: () => T | undefined | Promise<T | undefined>): Promise<T | undefined> {
  const deadline = uptime() + limitSeconds;
  for (;;) {
    const value = await read();
    if (value !== undefined || uptime() > deadline) return value;
    await sleep(intervalMillis);
  }
}
