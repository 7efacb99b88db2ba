// A signed session cookie. There are no passwords: put your own login here.
import { createHmac, timingSafeEqual } from "node:crypto";
import { sessionSecret } from "./store.js";

export const team = ["alice", "bob"];

/** @param {string} user */
const signatureOf = (user) => createHmac("sha256", sessionSecret).update(user).digest("hex");

/** @param {import("express").Request} request */
export function userOf(request) {
  const [, user, signature] = /(?:^|; )session=(\w+)\.([0-9a-f]{64})(?:;|$)/.exec(request.headers.cookie ?? "") ?? [];
  return team.includes(user) && timingSafeEqual(Buffer.from(signature), Buffer.from(signatureOf(user))) ? user : undefined;
}

/** @param {import("express").Request} request @param {import("express").Response} response */
export function logIn(request, response) {
  const user = request.body?.user;
  if (!team.includes(user)) response.status(403).send("There is no such user.");
  else response.cookie("session", `${user}.${signatureOf(user)}`, { httpOnly: true, sameSite: "strict" }).status(204).end();
}

/** @param {import("express").Request} _request @param {import("express").Response} response */
export function logOut(_request, response) {
  response.clearCookie("session").status(204).end();
}
