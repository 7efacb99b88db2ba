// A page with @statuswire/client.
import { createClient } from "../../../client/dist/mod.js";
import { aborted } from "./pages.mjs";

const quickTimers = { reconnect: { firstMillis: 200, lastMillis: 1000 }, pingIntervalMillis: 2000, timeoutMillis: 4000 };

export async function open({ address, token, quick, watches }, signal, report) {
  const client = createClient({ servers: `ws://${address}`, token: () => token, ...(quick && quickTimers) });
  client.on(({ type, error }) => {
    if (type === "closed") report({ ended: `the client has given up: ${error}` });
    if (type === "disconnected") report({ note: `disconnected: ${error}` });
  });
  for (const [index, { conversation, categories }] of watches.entries()) {
    const reportHere = (event) => report({ conversation, ...event });
    const read = index % 2 === 0 ? readWithCallback : readInLoop;
    read(client.conversation(conversation), categories, reportHere).catch((error) => reportHere({ ended: `${error}` }));
  }
  await aborted(signal);
  await client.close();
}

const arrival = ({ category, text, sequence }) => ({ category, text, seq: sequence });

const gapReports = (report) => ({ onTruncated: ({ firstSequence }) => report({ gap: true, first: firstSequence }) });

async function readInLoop(conversation, categories, report) {
  const subscription = await conversation.subscribe(categories, gapReports(report));
  report({ ready: true });
  for await (const status of subscription) report(arrival(status));
}

/** It also changes its filter all the time, which must lose no status. */
async function readWithCallback(conversation, categories, report) {
  const onStatus = (status) => report(arrival(status));
  const subscription = await conversation.subscribe(categories, { ...gapReports(report), onStatus });
  report({ ready: true });
  let clicks = 0;
  const timer = setInterval(() => {
    clicks++;
    const shown = clicks % 5 === 0 ? [categories[clicks % categories.length]] : categories;
    subscription.setCategories(shown).catch((error) => report({ ended: `${error}` }));
  }, 300);
  const error = await subscription.closed;
  clearInterval(timer);
  if (error) throw error;
}
