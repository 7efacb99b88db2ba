// Runs the loop of the manual's page for NATS clients without a browser.
import { followScript, replace } from "../page/badday/clients.mjs";

/**
 * Runs the loop until the optional signal aborts. It reports what the page would draw: `show` gets each new
 * status, `showText` a part's whole text, `showRun` a run, `startOver` that the page was emptied, and `warn` each
 * gap and error. `changes` replaces parts of the code.
 */
export function runManualPage({ connect, server, conversation, token, signal, changes, ...report }) {
  const code = replace(followScript(server), {
    'import { connect } from "/nats.js";': "",
    "export ": "",
    "for (let name, nc; ; )": "for (let name, nc; !signal?.aborted; )",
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
  };
  const follow = new Function(...Object.keys(globals), `${code}\nreturn follow;`)(...Object.values(globals));
  const notice = {
    set textContent(text) {
      if (text) report.warn(text);
    },
  };
  const { list, draw } = newList(report);
  return follow(conversation, list, notice, draw);
}

function newList({ show, showText, showRun, startOver, warn }) {
  const rows = new Map();
  const list = {
    get firstChild() {
      return rows.size > 0;
    },
    replaceChildren() {
      rows.clear();
      startOver?.();
    },
  };
  function draw(_, headers, status) {
    if (headers.has("Status-History") || headers.has("Status-Deleted")) list.replaceChildren();
    if (headers.has("Status-Truncated")) warn("Some statuses may be missing.");
    const key = `${headers.get("Nats-Sequence")} ${status.timestamp}`;
    if (headers.has("Status-Text")) {
      const part = `${status.run}\n${status.append}`;
      rows.set(part, (status.replace ? "" : rows.get(part)) + status.text);
      showText?.(status, rows.get(part));
    } else if (headers.get("Status-Run") === "current") {
      rows.set(status.id, status);
      showRun?.(status);
    } else if (headers.has("Nats-Sequence") && !rows.has(key)) {
      rows.set(key, status);
      show?.(status);
    }
  }
  return { list, draw };
}
