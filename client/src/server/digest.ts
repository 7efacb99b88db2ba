// The digest of a JSON value, which stays the same on its way through pages and other languages:
// docs/reference/chat-approvals.md.

import { isObject, parseJson } from "../status.ts";
import { utf8 } from "./hmac.ts";

const hexOf = (bytes: ArrayBuffer): string =>
  Array.from(new Uint8Array(bytes), (byte) => byte.toString(16).padStart(2, "0")).join("");

function canonical(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(canonical).join(",")}]`;
  if (isObject(value)) {
    return `{${Object.keys(value)
      .toSorted()
      .map((name) => `${JSON.stringify(name)}:${canonical(value[name])}`)
      .join(",")}}`;
  }
  if (typeof value !== "number") return JSON.stringify(value);
  // Languages print numbers differently.
  const bits = new ArrayBuffer(8);
  new DataView(bits).setFloat64(0, value);
  return hexOf(bits);
}

export const sha256Of = async (text: string): Promise<string> =>
  hexOf(await crypto.subtle.digest("SHA-256", utf8(text)));

export const digestOf = async (value: unknown): Promise<string> =>
  sha256Of(canonical(parseJson(JSON.stringify(value ?? null))));
