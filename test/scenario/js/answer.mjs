// Pages that show a streamed answer. They report each text, and the run's state when it has ended.
import { createClient } from "../../../client/dist/mod.js";
import { runsOf } from "../../../client/dist/runs.js";
import { clients } from "../../node/clients.mjs";
import { runManualPage } from "../../node/manual-page.mjs";
import { aborted } from "./pages.mjs";

const shown = (text, state) => ({ text, ended: state === "running" ? undefined : state });

export async function withClient({ address, token, conversation, run: id }, signal, report) {
  const client = createClient({ servers: `ws://${address}`, token: () => token });
  const onChange = ({ run }) => run && report(shown(run.parts.answer, run.state));
  runsOf(client, conversation).follow(id, { signal, waitForAccess: true, onChange });
  await aborted(signal);
  await client.close();
}

/** The manual's page, with a history that still reaches an ended run after a long fault. */
export function withNatsClient({ address, token, conversation, run: id, library }, signal, report) {
  let text = "";
  return runManualPage({
    connect: clients.find(({ name }) => name === library).connect,
    server: `ws://${address}`,
    conversation,
    signal,
    changes: { "?history=200": "?history=10000" },
    token: async () => token,
    warn: (note) => report({ note }),
    showText({ run }, whole) {
      if (run !== id) return;
      text = whole;
      report({ text });
    },
    showRun(run) {
      if (run.id === id && run.state !== "running") report(shown(text, run.state));
    },
  });
}
