// Runs the script of the manual's page for NATS clients without a browser.
import { replace, snippet } from "../page/badday/clients.mjs";

const AsyncFunction = (async () => {}).constructor;
const [, script] = /<script type="module">(.*)<\/script>/s.exec(snippet("how-to/connect.md", "file: index.html"));

/** An element that reports each text that the page gives it. */
const notice = (report) => Object.defineProperty({}, "textContent", {
  set(text) {
    if (text) report(text);
  },
});

/**
 * Runs the page until the optional signal aborts. `show` gets each listed status, and `warn` each
 * gap, error and other notice. `changes` replaces parts of the code.
 */
export function runManualPage({ connect, server, conversation, token, show, warn, signal, changes }) {
  const code = replace(script, {
    'import { connect } from "/nats.js";': "",
    "ws://127.0.0.1:8080": server,
    "alice-import": conversation,
    "while (true)": "while (!signal?.aborted)",
    "shown.add(id);": "shown.add(id); show(message.json());",
    ...changes,
  });
  let connection;
  signal?.addEventListener("abort", () => connection?.close());
  const globals = {
    signal,
    async connect(options) {
      connection = await connect(options);
      if (signal?.aborted) await connection.close();
      return connection;
    },
    fetch: async () => ({ text: token }),
    show,
    document: { createElement: () => ({}) },
    statuses: { children: [], append() {}, replaceChildren() {} },
    problem: notice(warn),
    warning: notice(warn),
  };
  return new AsyncFunction(...Object.keys(globals), code)(...Object.values(globals));
}
