// One connection for all elements with the same server and the same way to log in.

import type { Client } from "../client.ts";
import { fieldsOf, parseJson } from "../status.ts";
import { Site } from "../stores/site.ts";

/** Without `tokenUrl`, the token is in a cookie that the server reads. */
export type Source = { readonly client: Client } | { readonly server: string; readonly tokenUrl: string | undefined };

interface Shared {
  readonly site: Site;
  /** Each makes an element call `share` again. */
  readonly users: Set<() => void>;
}

export interface Share {
  readonly site: Site;
  release(): void;
  /** Gives all its elements a new connection, with a new token. The application's own client is kept. */
  replace(): void;
}

const byAddress = new Map<string, Shared>();
const byClient = new WeakMap<Client, Shared>();

export function share(source: Source, restart: () => void): Share {
  const key = "client" in source ? undefined : JSON.stringify(source);
  const shared = ("client" in source ? byClient.get(source.client) : byAddress.get(key as string)) ?? { site: siteOf(source), users: new Set() };
  if ("client" in source) byClient.set(source.client, shared);
  else byAddress.set(key as string, shared);
  shared.users.add(restart);
  const unhold = shared.site.hold();
  return {
    site: shared.site,
    release() {
      shared.users.delete(restart);
      unhold();
    },
    replace() {
      if ("client" in source) byClient.delete(source.client);
      else byAddress.delete(key as string);
      for (const user of shared.users) user();
    },
  };
}

function siteOf(source: Source): Site {
  if ("client" in source) return new Site(source);
  const { server, tokenUrl } = source;
  return new Site({ servers: server, name: "statuswire-element", ...(tokenUrl !== undefined && { token: () => fetchToken(tokenUrl) }) });
}

/** Null if the user is not signed in. An error has neither the reply nor the query, which may hold secrets. */
async function fetchToken(url: string): Promise<string | null> {
  const fail = (what: string, cause?: unknown): never => {
    throw new Error(`token-url ${url.replace(/[?#].*/, "")} ${what}`, { cause });
  };
  const response = await fetch(url, { credentials: "include", cache: "no-store" }).catch((cause: unknown) => fail("is unreachable, or the browser blocks it", cause));
  if (response.status === 401 || response.status === 403) return null;
  if (!response.ok) fail(`replied with status ${response.status}`);
  const text = (await response.text()).trim();
  const json = /^["{]/.test(text) ? parseJson(text) : text;
  const token = typeof json === "string" ? json : fieldsOf(json).token;
  if (typeof token === "string" && /^[^\s<]+$/.test(token)) return token;
  return response.redirected ? null : fail(`must reply with the token as text, or with {"token":"…"}`); // a redirect leads to a login page
}
