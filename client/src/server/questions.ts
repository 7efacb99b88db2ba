// A worker's question: its request, and what the stored question means for the worker.

import { shown } from "../checks.ts";
import { RequestError } from "../errors.ts";
import { textOfIds } from "../runs/ids.ts";
import { fieldsOf, type Metadata } from "../status.ts";
import { timeoutOf } from "./durations.ts";

export interface AskOptions {
  /** Default: a random one. Asking again with the same id and content, also after a resume, gives the same question. */
  readonly id?: string | number | undefined;
  /** The valid answers. Default: any value. */
  readonly options?: readonly string[];
  /** Default a day, at most 30 days. */
  readonly timeoutMillis?: number;
  /** The same as text, such as `"7d"`. It takes precedence. */
  readonly timeout?: string;
  readonly metadata?: Metadata;
  /** The users who may answer, in place of the run's `controllers`. An empty list means nobody. */
  readonly approvers?: readonly (string | number)[] | undefined;
  /** The run still times out without heartbeats while this question is open. */
  readonly needsWorker?: boolean | undefined;
  /** Stops the wait of `ask` and withdraws the question. If an answer was accepted first, `ask` resolves with it. */
  readonly signal?: AbortSignal | undefined;
}

export interface Answer {
  readonly user: string;
  readonly value: unknown;
}

/** The fields of an `ask` request, without the text. */
export function askRequestOf(asking: AskOptions): object {
  const { options, metadata, approvers, needsWorker } = asking;
  return {
    options,
    timeout: timeoutOf(asking),
    metadata,
    approvers: textOfIds(approvers),
    needs_worker: needsWorker || undefined,
  };
}

export const answerOf = (stored: unknown): Answer => ({
  user: String(fieldsOf(stored).user),
  value: fieldsOf(stored).value,
});

export const questionExpired = (text: string): Error =>
  new RequestError("timeout", `nobody answered the question ${shown(text)} in time`);

export const questionWithdrawn = (text: string): Error =>
  new RequestError("refused", `the question ${shown(text)} was withdrawn`, { code: "question_closed", errCode: 20305 });
