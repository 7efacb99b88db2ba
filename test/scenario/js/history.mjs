// The manual's page with ?history=.
import { clients } from "../../node/clients.mjs";
import { runManualPage } from "../../node/manual-page.mjs";
import { allowRenewal } from "./pages.mjs";

export function open(page, signal, report) {
  const [{ conversation }] = page.watches;
  const library = clients.find(({ name }) => name === page.library);
  const state = allowRenewal(page, signal);
  async function connect(options) {
    const connection = await library.connect(options);
    setImmediate(() => (state.connection = connection)); // the manual's code subscribes first
    return connection;
  }
  return runManualPage({
    connect,
    changes: { "?history=200": `?history=${page.history}` },
    server: `ws://${page.address}`,
    conversation,
    signal,
    token: async () => state.token,
    show: ({ category, text }) => report({ conversation, category, text }),
    warn: (note) => report({ conversation, note, gap: note === "Some statuses may be missing." }),
  });
}
