// What the kinds of page share. A page runs until its signal aborts.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";

export const aborted = (signal) => (signal.aborted ? Promise.resolve() : once(signal, "abort"));

/** The open pages with a NATS client, by name: { token, connection }. */
const renewable = new Map();

/** Returns the page's state. The page logs in with its `token`, and sets its `connection` once it has subscribed. */
export function allowRenewal({ name, token }, signal) {
  const state = { token };
  renewable.set(name, state);
  void aborted(signal).then(() => renewable.delete(name));
  return state;
}

/** Gives a page a new token, as soon as it is connected. Resolves when the server has confirmed it. */
export async function renew({ name, token }, signal) {
  const isConnected = () => renewable.get(name)?.connection?.isClosed() === false;
  try {
    while (!isConnected()) await sleep(2, undefined, { signal });
  } finally {
    if (renewable.has(name)) renewable.get(name).token = token;
  }
  const reply = await renewable.get(name).connection.request("gateway.token", token, { timeout: 10_000 });
  if (!reply.json().expires) throw new Error(reply.string());
}

/** Evaluates a module of the manual, in which `imports` replace the import lines. Returns one of its functions. */
export function evaluate(code, imports, exported) {
  const body = code.replaceAll(/^import .*$/gm, "").replaceAll(/^export /gm, "");
  return new Function(...Object.keys(imports), `${body}\nreturn ${exported};`)(...Object.values(imports));
}
