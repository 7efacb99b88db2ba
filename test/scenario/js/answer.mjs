// Pages that show a streamed answer. They report each text, and the run's state when it has ended.
import { createClient } from "../../../client/dist/mod.js";
import { runsOf } from "../../../client/dist/runs.js";
import { clients } from "../../node/clients.mjs";
import { snippet } from "../../page/badday/clients.mjs";
import { aborted, evaluate } from "./pages.mjs";

const manual = snippet("how-to/show-a-streamed-answer.md", "file: chat.mjs");

const shown = (text, state) => ({ text, ended: state === "running" ? undefined : state });

export async function withClient({ address, token, conversation, run: id }, signal, report) {
  const client = createClient({ servers: `ws://${address}`, token: () => token });
  const onChange = ({ run }) => run && report(shown(run.parts.answer, run.state));
  runsOf(client, conversation).follow(id, { signal, waitForAccess: true, onChange });
  await aborted(signal);
  await client.close();
}

/** The manual's page. If it does not show the answer, its user loads older statuses. */
export async function withNatsClient({ address, token, conversation, run: id, library }, signal, report) {
  const { connect } = clients.find(({ name }) => name === library);
  let isShown = false;
  let loadOlder;
  const view = {
    problem: (note) => report({ note }),
    gap() {},
    status() {},
    older: (load) => (loadOlder = load),
    clear() {
      report({ ready: true });
      isShown = false;
      loadOlder = undefined;
    },
    run(run) {
      if (run.id !== id) return;
      isShown = true;
      report(shown(run.text, run.state));
    },
  };
  let clicked;
  const timer = setInterval(() => {
    if (isShown || clicked || !loadOlder) return;
    clicked = loadOlder().catch((error) => report({ note: error.message }));
    void clicked.then(() => (clicked = undefined));
  }, 1000);
  const follow = evaluate(manual, { connect }, "follow");
  await follow({ server: `ws://${address}`, conversation, token: async () => token, view, signal });
  clearInterval(timer);
}
