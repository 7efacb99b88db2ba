// What the tests of the job call share: a job's run, a user who acts on it, and a worker whose network can fail.
import { createPublisher } from "../../../client/dist/server.js";
import { accessInToken } from "../directory.mjs";
import { until } from "../until.mjs";
import { Proxy } from "./proxy.mjs";

/** The publisher's calls that act for a user. With access in the token no key may do that, so they send the user's token. */
function withUsersToken(server) {
  async function post(user, c, path, body) {
    const headers = { Authorization: `Bearer ${await server.sign(user, 3_600)}`, "Content-Type": "application/json" };
    const response = await fetch(`${server.http}/v1/conversations/${c}/runs/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
    if (response.ok) return;
    const { error } = await response.json();
    throw Object.assign(new Error(error.description), { code: error.reason });
  }
  return {
    cancelRun: (c, id, { user }) => post(user, c, `${id}/cancel`, {}),
    answerRun: (c, id, { question, value, user }) => post(user, c, `${id}/questions/${encodeURIComponent(question)}/answer`, { value }),
  };
}

/** Returns a function that sets up the job `j` in a new conversation. Its options are those of the worker's publisher. */
export async function jobsOn(server) {
  const token = await server.run("key", "create", "app", "--role", "service", "--bearer", "--manage-conversations", "--act-for-users");
  const app = createPublisher({ url: server.http, token });
  const forAlice = accessInToken ? withUsersToken(server) : app;
  let count = 0;
  return async (t, options) => {
    const c = `job-${++count}`;
    await server.conversations.create(c, "alice");
    const proxy = await Proxy.start(t, server.port);
    const service = { url: proxy.ws.replace("ws:", "http:"), token, ...options };
    const worker = createPublisher(service);
    const get = (id = "j") => app.getRun(c, id).catch((error) => (error.code === "run_not_found" ? undefined : Promise.reject(error)));
    async function reaches(holds, id) {
      let run;
      await until(async () => (run = await get(id)) && holds(run), () => `${holds}; the run is ${JSON.stringify(run, (_, value) => (typeof value === "string" ? value.slice(-200) : value))}`);
      return run;
    }
    return {
      app,
      c,
      conversations: server.conversations,
      service,
      worker,
      get,
      reaches,
      job: (work, jobOptions) => worker.job(c, "j", work, jobOptions),
      cancel: (id = "j") => forAlice.cancelRun(c, id, { user: "alice" }),
      async answer(id = "j") {
        const { questions } = await reaches(({ state }) => state === "waiting", id);
        await forAlice.answerRun(c, id, { question: Object.values(questions).find(({ state }) => state === "open").id, value: "yes", user: "alice" });
      },
      disconnect() {
        proxy.refuse(true);
        proxy.cut();
      },
      reconnect: () => proxy.refuse(false),
    };
  };
}

/** Work that ends only when it is told to stop. */
export async function untilStopped({ signal }) {
  await until(() => signal.aborted, "the job's signal");
  signal.throwIfAborted();
}
