// What the tests of the job call share: a job's run, a user who acts on it, and a worker whose network can fail.
import { createPublisher } from "../../../client/dist/server.js";
import { until } from "../until.mjs";
import { Proxy } from "./proxy.mjs";

/** Returns a function that sets up the job `j` in a new conversation. Its options are those of the worker's publisher. */
export async function jobsOn(server) {
  const token = await server.run("key", "create", "app", "--role", "service", "--bearer", "--manage-conversations", "--act-for-users");
  const app = createPublisher({ url: server.http, token });
  let count = 0;
  return async (t, options) => {
    const c = `job-${++count}`;
    await app.putConversation(c, { owner: "alice" });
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
      service,
      worker,
      get,
      reaches,
      job: (work, jobOptions) => worker.job(c, "j", work, jobOptions),
      cancel: (id = "j") => app.cancelRun(c, id, { user: "alice" }),
      async answer(id = "j") {
        const { questions } = await reaches(({ state }) => state === "waiting", id);
        await app.answerRun(c, id, { question: Object.values(questions).find(({ state }) => state === "open").id, value: "yes", user: "alice" });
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
