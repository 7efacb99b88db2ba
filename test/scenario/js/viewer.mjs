// A page that follows a run, and whose user answers its question.
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "../../../client/dist/mod.js";
import { runsOf } from "../../../client/dist/runs.js";

/** Resolves with what the page shows when the run has ended. */
export async function view({ address, token, conversation, run: id }, signal) {
  const client = createClient({ servers: `ws://${address}`, token: () => token });
  const runs = runsOf(client, conversation);
  let run;
  runs.follow(id, { signal, waitForAccess: true, onChange: (change) => (run = change.run) });
  try {
    for (;;) {
      await sleep(500, undefined, { signal });
      if (run?.endedAt) return { state: run.state, text: run.parts.answer };
      const question = Object.values(run?.questions ?? {}).find(({ state }) => state === "open");
      if (question) await runs.answer(id, question.id, "yes").catch(() => {}); // the user clicks again
    }
  } finally {
    await client.close();
  }
}
