// The worker's side of a run, by the NATS requests of docs/reference/runs.md.

/** Starts a run on a service's connection. It does not time out within a test. */
export async function startRun(nc, conversation, run, options = {}) {
  const send = async (category, body) => {
    const reply = (await nc.request(`status.${conversation}.${category}`, JSON.stringify({ run, ...body }), { timeout: 60_000 })).json();
    if (reply.error?.err_code) throw new Error(reply.error.description);
    return reply;
  };
  await send("_run", { op: "start", timeout: "1h", ...options });
  return {
    append: (part, text) => send("engine", { append: part, text }),
    publish: (category, text, more) => send(category, { text, ...more }),
    ask: (question, text, choices, more) => send("_run", { op: "ask", question, text, options: choices, ...more }),
    send: (request) => send("_run", request),
    get: () => send("_run", { op: "get", parts: false }),
    end: (state, more) => send("_run", { op: "end", state, ...more }),
  };
}
