// Sends a job's end or release. A result that the server rejects does not keep the run from completing.

import type { Attempt } from "./attempt.ts";
import type { Conclusion } from "./decide.ts";
import { isOmitted, notRestored, notStored, omitted } from "./result.ts";

/** `flush` stores all that must precede the report. Never rejects. */
export async function report(
  attempt: Attempt,
  route: Conclusion["route"],
  body: Conclusion["body"],
  flush: () => Promise<void>,
  isStep: boolean,
): Promise<void> {
  try {
    await attempt.report(route, body, flush);
  } catch (error) {
    if (attempt.dismissal) return;
    if (body.typed_result !== undefined) {
      attempt.warn(isOmitted(body.result) ? notStored : notRestored, error);
      // A later attempt would compute with a step's JSON in place of its value.
      return report(
        attempt,
        route,
        { ...body, typed_result: undefined, ...(isStep && { result: omitted }) },
        flush,
        isStep,
      );
    }
    if (body.result === undefined || isOmitted(body.result)) return attempt.dismiss("unreported", error);
    attempt.warn(notStored, error);
    await report(attempt, route, { ...body, result: omitted }, flush, isStep);
  }
}
