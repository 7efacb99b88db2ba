// The table's rows: each client's code, read from the manual. Only addresses and ids are replaced.
// The code around it reports to the functions of page.js.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

/** The first code block of a manual page that contains `text`, or whose mark does. */
export function snippet(page, text) {
  const manual = readFileSync(new URL(`../../../docs/${page}`, import.meta.url), "utf8");
  const blocks = [...manual.matchAll(/^(?:<!-- [^\n]* -->\n)?```\w*\n(.*?)^```$/gms)];
  const found = blocks.find(([block]) => block.includes(text));
  assert.ok(found, `${page} has no code with ${text}`);
  return found[1];
}

export function replace(code, replacements) {
  for (const [old, replacement] of Object.entries(replacements)) {
    assert.ok(code.includes(old), `the manual's code no longer contains ${old}`);
    code = code.replaceAll(old, replacement);
  }
  return code;
}

const script = (code) => `<script type="module">${code}</script>`;

/** The manual's one loop for NATS clients. */
export const followScript = (ws) => replace(snippet("tutorial/nats-clients.md", "file: follow.mjs"), { "ws://127.0.0.1:8080": ws });

/** A page of the manual with that loop in it. `changes` replaces parts of the loop. */
export const natsPage = (manualPage, { ws, conversation }, changes) => replace(snippet(manualPage, "file: index.html"), {
  "alice-import": conversation,
}).replace(/import .* from "\/follow.mjs";/, () => replace(followScript(ws), changes));

const plainNats = (manualPage, imported) => (cell) => natsPage(manualPage, cell, {
  '{ connect } from "/nats.js";': `${imported}; page.text = () => statuses.textContent;`,
  '"/token"': '"/statuswire-token"',
  "catch (error) {": "catch (error) { page.warn(error);",
}).replace("<!doctype html>", "");

// The example is for Node. Here, its token comes from the application and its output goes to the page.
const ownClient = ({ ws, conversation }) => script(`
  const process = { env: { get TOKEN() { return page.fetchToken(); } } };
  const console = { log: (category, text) => text && page.show({ text }) };
  ${replace(snippet("how-to/connect.md", "file: watch.mjs"), { "ws://127.0.0.1:8080": ws, '"demo"': `"${conversation}"` })}
`);

const element = ({ http, conversation }) => `
  ${replace(snippet("how-to/show-a-run.md", "<statuswire-run"), { "https://status.example.com": http, '"c1"': `"${conversation}"` })}
  ${script(`page.text = () => document.querySelector("statuswire-run").runs?.[0]?.parts.answer ?? "";`)}
`;

const eventSource = ({ http, conversation }) => script(`
  ${replace(snippet("reference/http-api.md", "new EventSource"), { "https://status.example.com": http, "/demo/": `/${conversation}/` })}
  await page.pollToken((token) => (document.cookie = "app=" + token));
  listen(page.show, page.warn, () => page.warn("cleared"));
`);

const phoenixSocket = (version, ws) => {
  const replacements = { '"phoenix"': `"phoenix-${version}"` };
  if (version === "1.7") replacements["authToken: currentToken"] = "params: () => ({ token: currentToken() })";
  return `
    ${replace(snippet("how-to/migrate-from-phoenix.md", "new Socket"), replacements)}
    let token;
    await page.pollToken((fresh) => (token = fresh));
    window.socket = connect("${ws}/socket", () => token);
  `;
};

const phoenix = ({ ws, conversation }) => script(`
  ${phoenixSocket("1.8", ws)}
  ${snippet("how-to/migrate-from-phoenix.md", "function follow")}
  follow(socket, "${conversation}", ["tool"], page.show, () => page.warn("statuses are missing"), () => page.warn("cleared"));
`);

/** A front end that was written for Phoenix: it subscribes once, and keeps no position. */
export const subscribesOnce = (version) => ({
  mayRepeat: true,
  html: ({ ws, conversation }) => script(`
    ${phoenixSocket(version, ws)}
    const channel = socket.channel("status:${conversation}");
    channel.on("status_update", page.show);
    channel.join();
    channel.push("get_subscriptions", {}, 120_000).receive("ok", (reply) => (page.firstCategories = reply.subscribed_categories));
    channel.push("subscribe_categories", { categories: ["tool"] }, 120_000);
  `),
});

/** `html` returns the page's content. A client with `run` shows that run's text instead of statuses, and above `maxBytes` only its tail. */
export const clients = {
  "nats.ws": { html: plainNats("tutorial/nats-clients.md", '{ connect } from "nats.ws"') },
  "nats.ws, with an answer": { html: plainNats("how-to/show-a-streamed-answer.md", '{ connect } from "nats.ws"'), run: "import-7", maxBytes: 120_000 },
  "nats-core": { html: plainNats("tutorial/nats-clients.md", '{ wsconnect as connect } from "@nats-io/nats-core"') },
  "@statuswire/client": { html: ownClient },
  "the element": { html: element, run: "import-7" },
  EventSource: { html: eventSource },
  "phoenix.js": { html: phoenix },
  "phoenix.js, subscribing once": subscribesOnce("1.8"),
};
