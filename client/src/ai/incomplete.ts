// How a message says that it is not a whole answer: `metadata.incomplete` has the cause. Pure.

import { causeIn, stopSuffix } from "../runs/early-stop.ts";
import { entryOf, type Run } from "../runs/run.ts";
import { fieldsOf } from "../status.ts";
import { chatPart } from "../turns/turn.ts";

/** Why the model has stopped a turn's answer early, if it has. */
export const earlyCauseOf = ({ parts }: Run): string | undefined =>
  causeIn(entryOf(parts, chatPart + stopSuffix) ?? "") || undefined;

/** Undefined for an answer that is whole or under way. */
export function incompleteCauseOf(run: Run): string | undefined {
  const { state, cancelRequested } = run;
  if (state === "cancelled" || (cancelRequested && state !== "completed")) return "stopped";
  return state === "failed" || state === "timed_out" ? "error" : earlyCauseOf(run);
}

/** Without a cause, it removes the mark of a message that has been continued. Metadata that is no object stays. */
export function withIncomplete<M extends object>(message: M, cause: string | undefined): M {
  const metadata = fieldsOf(message).metadata ?? {};
  const { incomplete, ...others } = fieldsOf(metadata);
  if (incomplete === cause || typeof metadata !== "object" || Array.isArray(metadata)) return message;
  return { ...message, metadata: cause === undefined ? others : { ...others, incomplete: cause } };
}
