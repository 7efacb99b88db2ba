// Waiting for what is to be.

export const sleep = (millis) => new Promise((resolve) => setTimeout(resolve, millis));

/** Options of a test that waits for ever when it fails. They end it, and say nothing of how fast it is. */
export const MAY_HANG = { timeout: 120_000 };

/**
 * Options of a service's first NATS connection. The server closes a connection whose login takes
 * seconds, as the first signature can on a busy machine, and nats.js then needs to try again.
 */
export const RETRY_LOGIN = { waitOnFirstConnect: true, reconnectTimeWait: 100 };

/** Waits until it holds; fails with what `what` says. Both may be asynchronous, and `what` a text. */
export async function until(holds, what, patienceMillis = 60_000) {
  const end = Date.now() + patienceMillis;
  for (let pause = 10; !(await holds()); pause = Math.min(pause + 5, 100)) {
    if (Date.now() > end) throw new Error(`waited ${patienceMillis} ms for ${typeof what === "function" ? await what() : what}`);
    await sleep(pause);
  }
}
