// phoenix.js, with the manual's code.
import { createRequire } from "node:module";
import { snippet } from "../../page/badday/clients.mjs";
import { aborted, evaluate } from "./pages.mjs";

const { Socket } = createRequire(new URL("../../page/", import.meta.url))("phoenix-1.8");
const connect = evaluate(snippet("how-to/migrate-from-phoenix.md", "new Socket"), { Socket }, "connect");
const follow = evaluate(snippet("how-to/migrate-from-phoenix.md", "function follow"), {}, "follow");

export async function open({ address, token, watches }, signal, report) {
  const socket = connect(`ws://${address}/socket`, () => token);
  for (const { conversation, categories } of watches) {
    const onStatus = ({ category, text, event_id: id }) => report({ conversation, category, text, seq: Number.parseInt(id) });
    const onGap = ({ first_seq: first }) => report({ conversation, gap: true, first });
    const channel = follow(socket, conversation, categories, onStatus, onGap, () => {});
    channel.joinPush.receive("ok", () => report({ conversation, ready: true }));
    channel.onClose(() => report({ conversation, ended: "the channel was closed" }));
  }
  await aborted(signal);
  socket.disconnect();
}
