import { messageOf } from "../errors.ts";

/** Logs something about a run that is no reason to throw. */
export function warn(
  run: { readonly conversation: string | number; readonly id: string | number },
  message: string,
  error?: unknown,
): void {
  const cause = error === undefined ? "" : `: ${messageOf(error)}`;
  console.warn(`statuswire: run ${JSON.stringify(run.id)} in ${run.conversation}: ${message}${cause}`);
}
