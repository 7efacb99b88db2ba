// The ways to log in, and how each tells whether its connection still belongs to the page's user.

import { type Client, createClient } from "../client.ts";
import { type Issued, nextOrder } from "../credential.ts";
import { AuthenticationError, StatuswireError } from "../errors.ts";
import type { ClientEvent } from "../events.ts";
import { identityOf } from "../identity.ts";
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

export class TokenLogin implements Login {
  readonly site: Site;
  readonly #url: string;
  readonly #onChange: () => void;
  /** The token function's last result, for when no client has a token. Null if nobody was signed in. */
  #lastResult: string | null | undefined;
  #asking: Promise<unknown> = Promise.resolve();
  #wasConnected = false;
  /** Reading `site.client` for this would open a client that has been closed. */
  #state: "connected" | "disconnected" | "closed" = "disconnected";

  /** `onChange` reports a change of the user that the client finds when it renews its token or reconnects. */
  constructor(servers: string, url: string, onChange: () => void) {
    [this.#url, this.#onChange] = [url, onChange];
    const token = (): Promise<string | null> => (this.#asking = this.#nextToken());
    this.site = new Site({ servers, name, token, onEvent: (event) => this.#take(event) });
  }

  #take({ type }: ClientEvent): void {
    if (type === "connected" || type === "disconnected" || type === "closed") this.#state = type;
    this.#wasConnected ||= type === "connected";
  }

  async ifCurrent(_conversations: readonly string[], request: Request): Promise<void> {
    if (!this.#wasConnected) await this.#asking.catch(() => {});
    // Without a token, nothing is shown, and the client will ask after this moment.
    if (this.#lastResult === undefined || (await this.#tokenOfSameUser()) !== undefined)
      await request(this.site.client);
  }

  async #nextToken(): Promise<string | null> {
    const token = await (this.#wasConnected ? this.#tokenOfSameUser() : fetchToken(this.#url));
    if (token !== undefined) return (this.#lastResult = token);
    this.#onChange();
    return null;
  }

  /** Undefined if the route has another user, or no longer gives a token. */
  async #tokenOfSameUser(): Promise<string | null | undefined> {
    const order = nextOrder();
    const token = await fetchToken(this.#url).catch((error: unknown) =>
      error instanceof TokenUrlError && !error.isTemporary ? undefined : Promise.reject(error),
    );
    const accepted = this.#state === "closed" ? undefined : this.site.client.acceptedToken();
    const known = accepted ?? this.#lastResult;
    if (token === known) return token;
    const isSameUser = token && known && (await this.#isSameUser(known, { token, order }));
    return isSameUser ? token : undefined;
  }

  /** Only the server knows which claim names the user, or whose an opaque token is. In doubt, it is another user's. */
  async #isSameUser(known: string, issued: Issued): Promise<boolean> {
    if (this.#state === "closed") return false;
    if (identityOf(issued.token) === identityOf(known)) return true;
    if (this.#state !== "connected") {
      const accessClaim = this.site.client.accessClaim(); // a removal changes it, and closes the connection
      return identityOf(issued.token, accessClaim) === identityOf(known, accessClaim);
    }
    return this.site.client.offerToken(issued).then(
      () => true,
      (error: unknown) => (error instanceof StatuswireError && error.retryable ? Promise.reject(error) : false),
    );
  }
}
