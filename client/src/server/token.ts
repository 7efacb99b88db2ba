// Signs the tokens with which users log in: docs/how-to/configure-tokens.md.

import { bad, check } from "../checks.ts";
import { checkUser } from "./api.ts";
import { millisOf } from "./durations.ts";
import { sign, toBase64Url, utf8 } from "./hmac.ts";

export interface TokenOptions {
  /**
   * The server's `token.secret`, at least 32 bytes.
   * Spaces and line breaks around it are ignored, as in the server's secret file.
   */
  readonly secret: string;
  readonly user: string | number;
  /** Such as `"15m"` or `"7d"`. Default an hour. */
  readonly expiresIn?: string | undefined;
  /** The claims `iss` and `aud`, if the server requires them. */
  readonly issuer?: string | undefined;
  readonly audience?: string | undefined;
  /** The ids, or prefixes that end with `*`, that the token gives access to with `directory { kind: token }`. */
  readonly conversations?: readonly string[] | undefined;
}

const minSecretBytes = 32;

const isEntry = (entry: unknown): boolean => typeof entry === "string" && /^([\w-]+\*?|\*)$/.test(entry);

/** Resolves with an HS256 JSON Web Token for a user whom your application has authenticated. */
export async function signToken(options: TokenOptions): Promise<string> {
  const { secret, user, expiresIn = "1h", issuer, audience, conversations } = { ...options };
  const key = utf8(typeof secret === "string" ? secret.replace(/^[ \t\r\n\ufeff]+|[ \t\r\n]+$/g, "") : "");
  if (key.length < minSecretBytes) {
    bad(`secret must be the server's token secret: a string of at least ${minSecretBytes} bytes`);
  }
  const seconds = Math.floor(millisOf(expiresIn) / 1_000);
  check("expiresIn", expiresIn, seconds >= 1, `a duration of at least a second, such as "15m" or "7d"`);
  const isList = conversations === undefined || (Array.isArray(conversations) && conversations.every(isEntry));
  check("conversations", conversations, isList, `a list of conversation ids, or of prefixes that end with "*"`);
  const now = Math.floor(Date.now() / 1_000);
  const sub = checkUser("user", user);
  const claims = { sub, iat: now, exp: now + seconds, iss: issuer, aud: audience, conversations };
  const content = [{ alg: "HS256", typ: "JWT" }, claims]
    .map((part) => toBase64Url(utf8(JSON.stringify(part))))
    .join(".");
  return `${content}.${toBase64Url(await sign(key, utf8(content)))}`;
}
