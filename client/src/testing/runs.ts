// The server in memory has no runs. Each way to ask for one fails at once, and names the remedy.

const description = "the in-memory server has no runs: test them with startServer from @statuswire/client/testing/node";

/** The reply to every request about runs. */
export const runsRefusal = { error: { code: 400, description, reason: "not_served" } };

function refuse(): never {
  throw new Error(description);
}

/** The type TestServer lacks them, so only plain JavaScript gets as far as a call. */
export const runMethods = { startRun: refuse, queueRun: refuse, endRun: refuse, deleteRun: refuse };
