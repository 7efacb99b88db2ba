// A reporter for node:test. It prints a line of JSON with the name and outcome of each test, and
// then the line "end".
import { inspect } from "node:util";

/** @param {AsyncIterable<import("node:test/reporters").TestEvent>} events */
export default async function* report(events) {
  /** @type {string[]} The current test's name, after those of the tests around it. */
  const names = [];
  for await (const { type, data } of events) {
    if (type === "test:start") names.splice(data.nesting, Infinity, data.name);
    // With --test-force-exit, nothing after this loop would be printed.
    if (type === "test:plan" && data.nesting === 0) yield "end\n";
    if ((type !== "test:pass" && type !== "test:fail") || data.skip || data.todo) continue;
    const { error } = data.details;
    if (error ? error.failureType === "subtestsFailed" : data.details.type === "suite") continue;
    const name = [...names.slice(0, data.nesting), data.name].join(" > ");
    yield `${JSON.stringify({ name, failed: error !== undefined, output: error ? inspect(error.cause ?? error) : "" })}\n`;
  }
}
