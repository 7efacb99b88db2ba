import assert from "node:assert/strict";
import { test } from "node:test";
import { UserChecks } from "../src/stores/user-checks.ts";

test("a token function that causes a render is not called without end", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  t.mock.method(performance, "now", () => Date.now());
  const pass = async (seconds: number): Promise<void> => {
    for (let i = 0; i < seconds * 2; i++) {
      t.mock.timers.tick(500);
      await new Promise(setImmediate);
    }
  };
  let calls = 0;
  const checks: UserChecks = new UserChecks(() => {
    calls++;
    checks.afterRender();
    return Promise.resolve();
  });
  checks.afterRender();
  await pass(100);
  assert.equal(calls, 7);

  checks.afterRender();
  await pass(0.5);
  assert.equal(calls, 8, "another render is checked at once");
});
