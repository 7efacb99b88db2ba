import { type Acknowledgement, acknowledgementOf, Api, type OutgoingStatus, type PublisherOptions } from "./api.ts";
import { type ConversationCalls, conversationCalls } from "./conversations.ts";
import { runJob } from "./job/call.ts";
import { Link } from "./job/link.ts";
import type { JobOptions, Work } from "./job/types.ts";
import { type QueueOptions, queueRun, type RunOptions, startRun, type WorkerRun } from "./run.ts";
import { type RunCalls, runCalls, type StoredRun } from "./stored.ts";

/** A back end's access to Statuswire. It holds no connection, so there is nothing to close. */
export interface Publisher extends RunCalls, ConversationCalls {
  /** Resolves when the status is stored. */
  publish(
    conversation: string,
    status: OutgoingStatus,
    options?: { readonly signal?: AbortSignal },
  ): Promise<Acknowledgement>;
  /** Starts a run, which sends heartbeats until you call `end` or `release`. */
  startRun(conversation: string, options?: RunOptions): Promise<WorkerRun>;
  /**
   * Creates a run that waits for a worker, which takes it with `job` or `startRun`.
   * A run that exists is not queued again.
   * In a web request, pass `AbortSignal.timeout` as `signal`, and enqueue the job even after an error.
   */
  queueRun(
    conversation: string | number,
    options?: QueueOptions,
    request?: { readonly signal?: AbortSignal },
  ): Promise<StoredRun>;
  /**
   * Does `work` as the run `id`, and reports how it ended: docs/reference/job-call.md. Resolves with the work's result,
   * with the stored result if the run was completed before, and with undefined if the run is cancelled or deleted, or waits
   * for an answer. Let a rejection reach your queue: it is the work's error, or the queue's own postponement.
   */
  job<T>(
    conversation: string | number,
    id: string | number,
    work: Work<T>,
    options?: JobOptions,
  ): Promise<T | undefined>;
}

const apis = new WeakMap<Publisher, Api>();

/** Throws a RequestError for invalid options. Sends nothing yet. */
export function createPublisher(options: PublisherOptions): Publisher {
  const api = new Api({ ...options });
  const link = new Link(options);
  const publisher: Publisher = {
    publish: async (conversation, status, { signal } = {}) =>
      acknowledgementOf(await api.store(conversation, status, signal)),
    startRun: (conversation, runOptions = {}) => startRun(api.since(performance.now()), conversation, runOptions),
    queueRun: (conversation, queueOptions = {}, { signal } = {}) => queueRun(api, conversation, queueOptions, signal),
    job: (conversation, id, work, jobOptions = {}) => runJob(link, conversation, id, work, jobOptions),
    ...runCalls(api),
    ...conversationCalls(api),
  };
  apis.set(publisher, api);
  return publisher;
}

/** Returns a publisher whose runs are one piece of work that begins now, such as a chat's turn with its approvals. */
export function forOneWork(publisher: Publisher): Publisher {
  const calls = apis.get(publisher)?.since(performance.now());
  if (!calls) return publisher; // the application's own
  return { ...publisher, startRun: (conversation, runOptions = {}) => startRun(calls, conversation, runOptions) };
}
