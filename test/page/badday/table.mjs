// Puts each client of the manual through each event of a bad day, side by side, in Chromium.
// CELLS selects cells by a regular expression, such as "EventSource: Back".
import assert from "node:assert/strict";
import { test } from "node:test";
import { Chromium } from "../../node/client/chromium.mjs";
import { Server } from "../../node/client/statuswire.mjs";
import { Cell } from "./cell.mjs";
import { clients, subscribesOnce } from "./clients.mjs";
import { events, phoenixEvents } from "./events.mjs";
import { startSite } from "./site.mjs";

function cross(rows, columns) {
  return Object.entries(columns).flatMap(([column, event]) =>
    Object.entries(rows).map(([row, client]) => new Cell(`${row}: ${column}`, client, event)));
}

const cells = [
  ...cross(clients, events),
  ...cross({ "phoenix.js, subscribing once": subscribesOnce("1.8") }, phoenixEvents),
  ...cross({ "phoenix.js 1.7, subscribing once": subscribesOnce("1.7") }, { Back: events.Back }),
].filter(({ name }) => new RegExp(process.env.CELLS ?? "").test(name));

/** Returns a function that runs tasks one after another. */
function oneAtATime() {
  let last = Promise.resolve();
  return (task) => (last = last.then(task, task));
}

async function check(t, cell) {
  const before = cell.proxy.connections;
  await cell.event.run(cell);
  const millis = await cell.assertRecovers(Date.now());
  await cell.event.verify?.(cell);
  const connections = cell.proxy.connections - before;
  assert.ok(connections > 0 || cell.event === events.Back, "the page kept its connection");
  t.diagnostic(`recovered after ${(millis / 1_000).toFixed(1)} s; new connections: ${connections}`);
}

test("a page survives a bad day", { concurrency: true }, async (t) => {
  const sitePort = await startSite(t, cells);
  const config = `
    allowed_origins: ${JSON.stringify(cells.map(({ host }) => `http://${host}:${sitePort}`))}
    cookie: "app"
    phoenix { enabled: true, query_token: true }`;
  const browser = await Chromium.launch();
  t.after(() => browser.close());
  const sharedServer = await Server.start(t, config);
  const ownServer = await Server.start(t, config);

  // Loading all pages at once would starve those whose event has begun.
  const inTurn = oneAtATime();
  const opened = new Map();

  const { onServer } = events["a server restart"];
  const restarting = cells.filter(({ event }) => event.onServer);
  let restarted;
  async function restart() {
    await Promise.allSettled(restarting.map((cell) => opened.get(cell)));
    await onServer(ownServer, restarting);
  }

  await Promise.all(cells.map((cell) => t.test(cell.name, async (subtest) => {
    const server = restarting.includes(cell) ? ownServer : sharedServer;
    opened.set(cell, inTurn(() => cell.open(subtest, { browser, server, sitePort })));
    await opened.get(cell);
    if (server === ownServer) await (restarted ??= restart());
    await check(subtest, cell);
  })));
});
