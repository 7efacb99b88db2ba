// Reads one page of a history with @statuswire/client.
import { createClient } from "../../../client/dist/mod.js";

export async function read({ address, query: { token, conversation, last, epoch, before } }, signal) {
  const client = createClient({ servers: `ws://${address}`, token: () => token });
  const page = { statuses: [] };
  const options = {
    last,
    signal,
    before: before ? { epoch, sequence: before } : undefined,
    onOlder: (cursor) => Object.assign(page, { older: true, epoch: cursor.epoch }),
    onTruncated: () => (page.truncated = true),
  };
  try {
    for await (const { text, sequence } of client.conversation(conversation).history(options)) page.statuses.push({ text, seq: sequence });
    return page;
  } finally {
    await client.close();
  }
}
