// Everything that the back end does with Statuswire.
import { createPublisher, isTurnRefusal, signToken, streamChat, withAnswer, withRequest } from "@statuswire/client/server";
import { updateCase } from "./store.js";

const { STATUSWIRE_URL: url = "", STATUSWIRE_TOKEN: token = "", STATUSWIRE_SECRET: secret = "" } = process.env;
const publisher = createPublisher({ url, token });
const timeout = "10s"; // after which pages learn that this process has died

export const servers = url.replace(/^http/, "ws");
/** @param {string} user */
export const tokenFor = (user) => signToken({ secret, user });
/** @param {string} id @param {{ owner: string, members: string[], title: string }} settings */
export const createConversation = (id, settings) => publisher.putConversation(id, settings);

/**
 * Starts the next turn. Returns why not, if another one came first.
 * @param {{ chatId: string, runId: string, after: string | null, messages: import("ai").UIMessage[] }} request @param {typeof import("./assistant.js").answer} answer
 */
export const startAnswer = (request, answer) =>
  streamChat(publisher, { ...request, timeout }, ({ signal }, { onError }) =>
    answer(updateCase(request.chatId, (saved) => withRequest(saved, request)), signal, onError, (result) => updateCase(request.chatId, (saved) => withAnswer(saved, result))),
  ).then(() => undefined, (error) => (isTurnRefusal(error) ? error.message : Promise.reject(error)));

/** @param {string} id @param {string} title @param {(signal: AbortSignal, report: (text: string, step: number, total: number) => Promise<unknown>) => Promise<string>} work */
export async function startJob(id, title, work) {
  const run = await publisher.startRun(id, { title, timeout, exclusive: "job" });
  work(run.signal, (text, step, total) => run.publish({ category: "progress", text, metadata: { step, total_steps: total } }))
    .then((text) => run.publish({ category: "info", text }))
    .then(() => run.end(), (error) => run.end({ internalError: error }))
    .catch(console.error);
}
