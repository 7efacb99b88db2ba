// The ways to log in, and how each tells whether its connection still belongs to the page's user.

import { type Client, createClient } from "../client.ts";
import { AuthenticationError } from "../errors.ts";
import { RunRequests } from "../runs/requests.ts";
import { isNotTheirs } from "../stores/access.ts";
import { Site } from "../stores/site.ts";
import { fetchToken, TokenUrlError } from "./token-url.ts";

const name = "statuswire-element";
/** The questions of so many runs are compared. */
const maxCompared = 10;

export type Request = (client: Client) => Promise<void>;

export interface Login {
  readonly site: Site;
  /**
   * Sends the request on a connection of the page's user, if the site may still show these conversations to that
   * user. Otherwise it sends nothing. Rejects if that cannot be told now.
   */
  ifCurrent(conversations: readonly string[], request: Request): Promise<void>;
}

/** The application replaces its client when the user changes. */
export const clientLogin = (client: Client): Login => ({
  site: new Site({ client }),
  ifCurrent: (_conversations, request) => request(client),
});

/** A script cannot read the cookie, so only a new connection shows what it allows now. */
export function cookieLogin(servers: string): Login {
  const site = new Site({ servers, name });
  return {
    site,
    async ifCurrent(conversations, request) {
      const fresh = createClient({ servers, name, waitOnFirstConnect: false });
      try {
        for (const conversation of conversations) {
          const now = await rightsOf(fresh, conversation);
          const shown = await rightsOf(site.client, conversation);
          if ([...now].some(([subject, right]) => right !== (shown.get(subject) ?? right))) return;
        }
        await request(fresh);
      } finally {
        void fresh.close();
      }
    },
  };
}

/** What a connection's user may do: with the conversation, and with each revision of its newest open runs. */
async function rightsOf(client: Client, conversation: string): Promise<ReadonlyMap<string, unknown>> {
  const requests = new RunRequests(client, conversation);
  try {
    const { runs } = await requests.list({ states: ["running", "waiting"] });
    const waiting = runs.filter(({ state }) => state === "waiting").slice(0, maxCompared);
    const asking = await Promise.all(waiting.map(({ id }) => requests.get(id, false)));
    return new Map<string, unknown>([
      ["access", "granted"],
      ...runs.map(({ id, rev, canControl }) => [`control ${rev} ${id}`, canControl] as const),
      ...asking.map(
        ({ run }) =>
          [
            `answer ${run.rev} ${run.id}`,
            Object.values(run.questions)
              .map(({ canAnswer }) => canAnswer)
              .join(),
          ] as const,
      ),
    ]);
  } catch (error) {
    if (error instanceof AuthenticationError && !error.retryable) return new Map([["access", "signed out"]]);
    if (isNotTheirs(error)) return new Map([["access", "denied"]]);
    throw error;
  }
}

/** `onChange` reports a change of the user, also one that the client finds when it renews its token or reconnects. */
export function tokenLogin(servers: string, url: string, onChange: () => void): Login {
  const isSignOut = (error: unknown): boolean => error instanceof TokenUrlError && !error.isTemporary;
  const site = new Site({ servers, name, token: () => fetchToken(url) }, { isSignOut, retriesRefusal: true });
  site.onOutdated(onChange);
  return {
    site,
    async ifCurrent(_conversations, request) {
      if (await site.user.isCurrent()) await request(site.client);
    },
  };
}
