// A page with @statuswire/client, and the token route of its application.
import { createHmac } from "node:crypto";
import { createClient } from "../../../client/dist/mod.js";
import { aborted } from "./pages.mjs";

/** By name: { conversations, follow }. */
const pages = new Map();

function sign(secret, claims) {
  const encode = (part) => Buffer.from(JSON.stringify(part)).toString("base64url");
  const iat = Math.floor(Date.now() / 1000);
  const signed = `${encode({ alg: "HS256" })}.${encode({ ...claims, iat, exp: iat + 3600 })}`;
  return `${signed}.${createHmac("sha256", secret).update(signed).digest("base64url")}`;
}

export async function open({ name, address, user, secret, conversation }, signal, report) {
  const page = { conversations: [conversation], follow };
  const token = () => sign(secret, { sub: user, conversations: page.conversations });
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
