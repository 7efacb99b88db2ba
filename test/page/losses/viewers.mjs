// The table's viewers: what shows the run `r`, and how each says why it no longer does.
import { readFile } from "node:fs/promises";
import { natsPage } from "../badday/clients.mjs";
import { openPage, watchWith } from "../chromium.mjs";
import { bundleHooks, frameworks, hooks } from "./hooks.mjs";

const asScript = { "Content-Type": "text/javascript" };
const asPage = { "Content-Type": "text/html; charset=utf-8" };

export async function serveScripts({ routes }) {
  const natsWs = await readFile(new URL("../../node/node_modules/nats.ws/esm/nats.js", import.meta.url));
  routes.set("/nats.js", [200, natsWs, asScript]);
  routes.set("/hooks.js", [200, await bundleHooks(), asScript]);
}

/** Runs in the page. Returns the text at each selector, with hidden text, frames and shadow trees. */
function readTexts(selectors) {
  const textOf = (node) => {
    if (node.nodeType === Node.TEXT_NODE) return node.data;
    if (node.localName === "script") return "";
    const inner = node.contentDocument ?? node.shadowRoot ?? node;
    return Array.from(inner.childNodes, textOf).join(" ");
  };
  return selectors.map((selector) => Array.from(document.querySelectorAll(selector), textOf).join(" "));
}

/** The application's page has all viewers that are not the server's own. */
function serveApplication({ routes, server, origin }, { c, tokenUrl }) {
  const ws = server.ws.replace(/\/(ws)?$/, "");
  const manual = (page) => natsPage(page, { ws, conversation: c }, { '"/token"': `"${tokenUrl}"` });
  routes.set(`/${c}/plain`, [200, manual("tutorial/nats-clients.md"), asPage]);
  routes.set(`/${c}/streamed`, [200, manual("how-to/show-a-streamed-answer.md"), asPage]);
  const html = `<!doctype html><title>Viewers</title>
    <script type="module" src="${server.http}/statuswire.js"></script>
    <script type="module" src="/hooks.js"></script>
    <statuswire-run id="alone" conversation="${c}" run="r" token-url="${tokenUrl}"></statuswire-run>
    <statuswire-run id="listed" conversation="${c}" token-url="${tokenUrl}"></statuswire-run>
    <div id="hooks" hidden data-conversation="${c}" data-servers="${server.ws}" data-token-url="${tokenUrl}"></div>
    <iframe id="plain" src="/${c}/plain"></iframe>
    <iframe id="streamed" src="/${c}/streamed"></iframe>`;
  routes.set(`/${c}`, [200, html, asPage]);
  return `${origin}/${c}`;
}

const noAccess = /no longer have access/;
const refusal = /access_ended|not_theirs/;
const runDeleted = /Run deleted/;
const notFound = /no longer exists/;
const anything = /^/; // an entry leaves a list without a notice
const ofDeletedRun = { statuses: runDeleted, latest: runDeleted, run: /run_not_found/ };

/** By selector: what it says when the conversation is lost, and when only the run is. */
const inApplication = {
  "#alone": [noAccess, notFound],
  "#listed": [noAccess, /No runs yet/],
  "#plain": [refusal, runDeleted],
  "#streamed": [refusal, runDeleted],
  ...Object.fromEntries(
    frameworks.flatMap((framework) =>
      Object.keys(hooks).map((hook) => [
        `#${framework}-${hook}`,
        [hook === "conversations" ? /"conversations":\[\]/ : refusal, ofDeletedRun[hook] ?? anything],
      ]),
    ),
  ),
};
const linkEnded = /no longer works|has been revoked/;

/** Opens all viewers. Returns a function that reads them, as `{ name, text, whenLost, whenRunDeleted }`. */
export async function openViewers(t, browser, host, cell) {
  const { server } = host;
  const application = await openPage(t, browser, { url: serveApplication(host, cell) });
  const openTab = async (path) => {
    const tab = await application.context().newPage();
    await tab.goto(server.http + path);
    return tab;
  };
  const [own, runLink, conversationLink] = await Promise.all(["/", cell.runLink, `${cell.conversationLink}&run=r`].map(openTab));
  await watchWith(own, await cell.token(), cell.c);
  const pages = [
    ["the application's", application, inApplication],
    ["the server's page", own, { html: [/no longer have access|do not have access|token was rejected/, runDeleted] }],
    ["a link to the run", runLink, { html: [linkEnded, linkEnded] }],
    ["a link to the conversation", conversationLink, { html: [linkEnded, notFound] }],
  ];
  const read = async ([name, page, viewers]) => {
    const texts = await page.evaluate(readTexts, Object.keys(viewers));
    return Object.entries(viewers).map(([selector, [whenLost, whenRunDeleted]], i) => ({
      name: `${name} ${selector}`,
      text: texts[i].replace(/\s+/g, " "),
      whenLost,
      whenRunDeleted,
    }));
  };
  return async () => (await Promise.all(pages.map(read))).flat();
}
