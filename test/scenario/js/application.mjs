// A page with @statuswire/client, and the token route of its application.
import { createClient } from "../../../client/dist/mod.js";
import { signToken } from "../../../client/dist/server.js";
import { aborted } from "./pages.mjs";

/** By name: { conversations, follow }. */
const pages = new Map();

export async function open({ name, address, user, secret, conversation }, signal, report) {
  const page = { conversations: [conversation], follow };
  const token = () => signToken({ secret, user, conversations: page.conversations });
  const client = createClient({ servers: `ws://${address}`, token });
  client.on(({ type, error }) => {
    if (type === "closed") report({ ended: `the client has given up: ${error}` });
    if (type === "disconnected") report({ note: `disconnected: ${error}` });
  });

  async function follow(id) {
    const reportHere = (event) => report({ conversation: id, ...event });
    const onTruncated = ({ firstSequence }) => reportHere({ gap: true, first: firstSequence });
    try {
      const subscription = await client.conversation(id).subscribe({ onTruncated });
      reportHere({ ready: true });
      for await (const { category, text, sequence } of subscription) reportHere({ category, text, seq: sequence });
    } catch (error) {
      reportHere({ ended: `${error}` });
    }
  }

  pages.set(name, page);
  void follow(conversation);
  await aborted(signal);
  pages.delete(name);
  await client.close();
}

/** The route lists the conversation from now on, and the user opens it. */
export function share({ name, conversation }) {
  const page = pages.get(name);
  page.conversations = [...page.conversations, conversation];
  void page.follow(conversation);
}

/** The route no longer lists the conversation. */
export function remove({ name, conversation }) {
  const page = pages.get(name);
  page.conversations = page.conversations.filter((id) => id !== conversation);
}
