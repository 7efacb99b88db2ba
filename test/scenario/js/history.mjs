// The manual's page with ?history=.
import { clients } from "../../node/clients.mjs";
import { replace, snippet } from "../../page/badday/clients.mjs";
import { allowRenewal, evaluate } from "./pages.mjs";

const manual = snippet("how-to/connect.md", "file: follow.mjs");

export function open(page, signal, report) {
  const [{ conversation }] = page.watches;
  const library = clients.find(({ name }) => name === page.library);
  const state = allowRenewal(page, signal);
  async function connect(options) {
    const connection = await library.connect(options);
    setImmediate(() => (state.connection = connection)); // the manual's code subscribes first
    return connection;
  }
  const follow = evaluate(replace(manual, { "?history=200": `?history=${page.history}` }), { connect }, "follow");
  return follow({
    server: `ws://${page.address}`,
    conversation,
    signal,
    token: async () => state.token,
    show: ({ category, text }) => report({ conversation, category, text }),
    warn: (note) => report({ conversation, note, gap: note === "some statuses may be missing" }),
  });
}
