// The manual's page, with ?history= and text=live.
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
  const reported = new Set();
  let hasStartedOver = false;
  return runManualPage({
    connect,
    changes: { "?history=200": `?history=${page.history}` },
    server: `ws://${page.address}`,
    conversation,
    signal,
    token: async () => state.token,
    startOver: () => (hasStartedOver = reported.size > 0),
    show({ category, text, timestamp }) {
      const key = `${text} ${timestamp}`;
      // A page that starts over drops its rows, so it hides nothing if the history begins later than they ended.
      if (hasStartedOver && !reported.has(key)) report({ conversation, note: "started over", gap: true });
      hasStartedOver = false;
      if (!reported.has(key)) report({ conversation, category, text });
      reported.add(key);
    },
    showText: ({ text }) => text && report({ conversation, text }),
    warn: (note) => report({ conversation, note, gap: note === "Some statuses may be missing." }),
  });
}
