// How a run says that a model has stopped its answer early: the part `answer.stopped_early` has the cause and the
// host's reason, such as `length: max_tokens`. If that part is empty, the answer has been written again. Pure.

export const stopSuffix = ".stopped_early";

export type StopCause = "length" | "refusal" | "filter" | "steps" | "pause" | "other";

export interface EarlyStop {
  readonly cause: StopCause;
  readonly reason: string;
}

export const textOfStop = ({ cause, reason }: EarlyStop): string => `${cause}: ${reason}`;

/** A later worker may know more causes. */
export const causeIn = (text: string): string => text.split(":")[0] ?? "";
