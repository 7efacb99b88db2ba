// Sends a job's end or release. A result that cannot be stored does not keep the run from completing.

import { bad } from "../../checks.ts";
import { fieldsOf } from "../../status.ts";
import { utf8 } from "../hmac.ts";
import type { Attempt } from "./attempt.ts";
import type { Decision } from "./decide.ts";

const maxResultBytes = 32_768;

export const isOmitted = (result: unknown): boolean => fieldsOf(result).result_omitted === true;

/** `flush` stores all that must precede the report. Never rejects. */
export async function report(attempt: Attempt, route: Decision["route"], body: Decision["body"], flush: () => Promise<void>): Promise<void> {
  try {
    await attempt.report(route, { ...body, result: copyOf(body.result) }, flush);
  } catch (error) {
    if (attempt.loss || body.result === undefined || isOmitted(body.result)) return attempt.lose("unreported", error);
    attempt.warn("the result is not stored", error);
    await report(attempt, route, { ...body, result: { result_omitted: true } }, flush);
  }
}

/** The caller may change the result while the report waits for the server. */
function copyOf(result: unknown): unknown {
  if (result === undefined) return undefined;
  const json = JSON.stringify(result, (_name, value: unknown) => (value instanceof Map || value instanceof Set ? bad("JSON would lose the entries of a Map or Set") : value));
  if (utf8(json).length > maxResultBytes) bad(`it exceeds ${maxResultBytes} bytes of JSON`);
  return JSON.parse(json);
}
