// For a script that `run_browser` in python/tests/server.py has started.
import assert from "node:assert/strict";
import { createInterface } from "node:readline";

const input = createInterface(process.stdin);
const replies = input[Symbol.asyncIterator]();

/** Waits until the Python test has done the step. */
export async function request(step) {
  console.log(step);
  assert.ok(!(await replies.next()).done, `${step} failed`);
}

/** Lets the script exit. */
export const endRequests = () => input.close();
