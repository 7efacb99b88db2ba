// What a shared chat needs of the SDK's chat beyond its public members.

import type { ChatStatus } from "ai";

/** The SDK lets only subclasses write the state, and each framework has its own. */
export function setStatus(chat: object, status: ChatStatus, error: Error | undefined): void {
  const { state } = chat as { state: { status: ChatStatus; error: Error | undefined } };
  if (state.error?.message !== error?.message) state.error = error;
  if (state.status !== status) state.status = status;
}

/** As of SDK 7.1. Earlier versions have no queue. */
interface Queue {
  isQueuePaused?: boolean;
  settleQueue?(): Promise<void>;
}

/**
 * Sends the next message of `experimental_queue`, which the SDK does only after its own requests.
 * It pauses the queue at every abort.
 */
export function sendQueued(chat: object, unpauses: boolean): void {
  const queue = chat as Queue;
  if (unpauses && queue.isQueuePaused) queue.isQueuePaused = false;
  void queue.settleQueue?.();
}
