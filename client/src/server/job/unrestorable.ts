// Takes the place of a value that a skipped step cannot return. A job that ignores the result goes on, and one that
// uses it gets an error, never another value.

import { bad } from "../../checks.ts";

const placeholders = new WeakSet<object>();

export const isUnrestorable = (value: unknown): boolean => placeholders.has(value as object);

/** `json` is the value's stored JSON, if it has any. With it, a job can still pass the value on as its result. */
export function unrestorable(step: string, cause: string, json: unknown): object {
  const refuse = (): never =>
    bad(
      `step ${JSON.stringify(step)} is skipped, and its result cannot be restored, because ${cause}: ` +
        "give the step the option decode, and if needed encode",
    );
  const allowed = (name: string | symbol): unknown => {
    if (name === "then") return undefined; // `await` looks for it
    return name === "toJSON" && json !== undefined ? () => json : refuse();
  };
  const traps = ["has", "set", "ownKeys", "getPrototypeOf", "getOwnPropertyDescriptor"].map((trap) => [trap, refuse]);
  const placeholder = new Proxy({}, { ...Object.fromEntries(traps), get: (_target, name) => allowed(name) });
  placeholders.add(placeholder);
  return placeholder;
}
