// What a user has lost leaves every page, and a deletion stops the worker: each loss, in each state of a run.
import assert from "node:assert/strict";
import { once } from "node:events";
import { after, before, describe, test } from "node:test";
import { createPublisher } from "../../../client/dist/server.js";
import { accessInToken } from "../../node/directory.mjs";
import { MAY_HANG, until } from "../../node/until.mjs";
import { launch } from "../chromium.mjs";
import { startHost } from "../host.mjs";
import { openViewers, serveScripts } from "./viewers.mjs";

const secret = /secret/;
const settings = { title: "secret title" };

let browser, host, key, publisher;
before(async () => {
  // One user has thirty viewers here, and each of them asks whether its access has returned.
  [browser, host] = await Promise.all([launch(), startHost("limits { grant_changes: 1000 }")]);
  await serveScripts(host);
  key = await host.server.run("key", "create", "app", "--role", "service", "--bearer", "--manage-conversations");
  publisher = createPublisher({ url: host.server.http, token: key });
}, MAY_HANG);
after(() => Promise.all([browser?.close(), host?.close()]));

async function manage(method, path, body) {
  const headers = { Authorization: `Bearer ${key}` };
  const response = await fetch(`${host.server.http}/v1/conversations/${path}`, { method, headers, body: JSON.stringify(body) });
  const reply = await response.json();
  assert.ok(response.ok, JSON.stringify(reply));
  return reply;
}

/** Gives the run content for every viewer. */
async function report(c) {
  await manage("POST", `${c}/statuses`, { category: "engine", run: "r", append: "answer", text: "secret text" });
  await manage("POST", `${c}/statuses`, { category: "tool", run: "r", text: "secret status", metadata: { step: 1, total_steps: 2 } });
}

/** Starts the job call. `rest` is its work after the report. Resolves with a check that the work has stopped. */
async function work(t, c, rest) {
  const reported = Promise.withResolvers();
  let job;
  let hasEnded = false;
  const leaving = Promise.withResolvers();
  t.after(leaving.resolve);
  const call = async (given) => {
    job = given;
    reported.resolve(report(c));
    await reported.promise;
    await Promise.race([rest(job), leaving.promise]);
  };
  void publisher.job(c, "r", call, settings).catch(reported.reject).finally(() => (hasEnded = true));
  await reported.promise;
  return () => until(() => job.signal.aborted && hasEnded, "the worker to stop");
}

const reaches = (c, state) => until(async () => (await publisher.getRun(c, "r")).state === state, `the run to be ${state}`);

/** The check for a job that the queue delivers after the deletion. */
const isSkipped = (c) => async () => {
  let hasRun = false;
  await publisher.job(c, "r", () => void (hasRun = true), settings);
  assert.equal(hasRun, false, "the deleted job has run");
};

const states = {
  async queued(t, c) {
    await publisher.queueRun(c, { id: "r", ...settings });
    await report(c);
    return isSkipped(c);
  },
  running: (t, c) => work(t, c, ({ signal }) => once(signal, "abort")),
  async waiting(t, c) {
    const hasStopped = await work(t, c, (job) => job.ask("secret question"));
    await reaches(c, "waiting");
    return hasStopped;
  },
  async completed(t, c) {
    await work(t, c, () => {});
    await reaches(c, "completed");
    return isSkipped(c);
  },
};

const losses = {
  "removing the member": {
    async act(cell) {
      const { c, user } = cell;
      cell.ids = [];
      await (accessInToken ? host.server.run("token", "revoke", "--user", user) : manage("DELETE", `${c}/members/${user}`));
      await manage("DELETE", `${c}/links`); // a link is no member
    },
    says: "whenLost",
  },
  "deleting the run": { act: ({ c }) => manage("DELETE", `${c}/runs/r`), says: "whenRunDeleted", stopsWork: true },
  "deleting the conversation": {
    async act(cell) {
      cell.ids = [];
      await manage("DELETE", cell.c);
    },
    says: "whenLost",
    stopsWork: true,
  },
};

let count = 0;

/** A conversation with one member. With access in the token, `ids` is what the application signs. */
async function newCell() {
  const [c, user] = [`c${++count}`, `user${count}`];
  const token = () => host.server.sign(user, 3_600, accessInToken ? { conversations: cell.ids } : {});
  const cell = { c, user, ids: [c], token, tokenUrl: `/${c}/token` };
  host.routes.set(cell.tokenUrl, async () => [200, await token()]);
  if (!accessInToken) await manage("PUT", c, { owner: "owner", members: [user] });
  return cell;
}

/** Waits until `holds` is true of every viewer, and names the others if it is not. */
async function all(read, what, holds) {
  let others;
  const names = () => others.map(({ name, text }) => `\n${name}: ${text.slice(0, 600)}`);
  await until(async () => (others = (await read()).filter((viewer) => !holds(viewer))).length === 0, () => `${what}:${names()}`);
}

describe("no page keeps its content after", { concurrency: 2 }, () => {
  for (const [loss, { act, says, stopsWork }] of Object.entries(losses)) {
    for (const [state, begin] of Object.entries(states)) {
      test(`${loss} of a ${state} run`, MAY_HANG, async (t) => {
        const cell = await newCell();
        const hasStopped = await begin(t, cell.c);
        cell.runLink = (await manage("POST", `${cell.c}/links`, { run: "r" })).path;
        cell.conversationLink = (await manage("POST", `${cell.c}/links`, {})).path;
        const read = await openViewers(t, browser, host, cell);
        await all(read, "the content", ({ text }) => secret.test(text));

        await act(cell);
        await all(read, "the content to leave, and the reason", (viewer) => !secret.test(viewer.text) && viewer[says].test(viewer.text));
        if (stopsWork) await hasStopped();
      });
    }
  }
});
