// The ids of runs, parts and questions, and the labels of exclusive runs.

import { bad, shown } from "../checks.ts";

const maxBytes = 256;

/** `.` and `..` are excluded because URL parsers remove them from a path. */
export const isRunId = (id: unknown): id is string =>
  typeof id === "string" &&
  !/^\.{0,2}$|[\p{Cc}\p{Cs}]/u.test(id) &&
  id.length <= maxBytes &&
  new TextEncoder().encode(id).length <= maxBytes;

/** An integer as its digits. A larger number than JavaScript can hold exactly stays a number, and so is invalid. */
export const textOfId = (given: unknown): unknown =>
  Number.isSafeInteger(given) || typeof given === "bigint" ? `${given}` : given;

/** A list of users. Any other value stays, for the server to refuse. */
export const textOfIds = (given: unknown): unknown => (Array.isArray(given) ? given.map(textOfId) : given);

/** Returns the id as a string, or throws a RequestError. */
export function checkId(what: string, given: string | number): string {
  const id = textOfId(given);
  if (!isRunId(id)) {
    bad(
      `${shown(id)} is not a valid ${what} id: ` +
        `use an integer, or 1 to ${maxBytes} bytes of text without control characters, other than "." and ".."`,
    );
  }
  return id;
}
