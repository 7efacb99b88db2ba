// One connection for all elements with the same server and the same way to log in. It is replaced
// when the page's user changes.

import type { Client } from "../client.ts";
import type { Site } from "../stores/site.ts";
import { UserChecks } from "../stores/user-checks.ts";
import { clientLogin, cookieLogin, type Login, type Request, tokenLogin } from "./logins.ts";

/** Without `tokenUrl`, the token is in a cookie that the server reads. */
export type Source = { readonly client: Client } | { readonly server: string; readonly tokenUrl: string | undefined };

/** An element that uses a connection. */
export interface Member {
  readonly conversation: string;
  /** Makes it call `share` again. */
  restart(): void;
  /** A check that began after it joined has found the same user, or has failed and will be repeated. */
  checked(error?: Error): void;
}

export interface Share {
  readonly site: Site;
  /** Whether the element may show the site at once. Otherwise it waits for `checked`. */
  readonly isConfirmed: boolean;
  /** Checks who the user is. */
  check(): void;
  /** Sends a request after such a check. Resolves with false, and sends nothing, if the user has changed. */
  send(request: Request): Promise<boolean>;
  release(): void;
  /** Gives all its elements a new connection, with a new token. The application's own client is kept. */
  replace(): void;
}

const byAddress = new Map<string, SharedLogin>();
const byClient = new WeakMap<Client, SharedLogin>();

class SharedLogin {
  readonly #members = new Set<Member>();
  readonly #source: Source;
  readonly #login: Login;
  readonly #checks = new UserChecks(() => this.#check());
  /** Until the task that made it ends, the user cannot have changed. */
  #isNew = true;
  #listening: AbortController | undefined;
  isReplaced = false;

  constructor(source: Source) {
    this.#source = source;
    if ("client" in source) this.#login = clientLogin(source.client);
    else {
      this.#login =
        source.tokenUrl === undefined
          ? cookieLogin(source.server)
          : tokenLogin(source.server, source.tokenUrl, this.#replace);
    }
    setTimeout(() => (this.#isNew = false));
  }

  join(member: Member): Share {
    const { site } = this.#login;
    const isOwn = "server" in this.#source;
    const isConfirmed = this.#isNew || !isOwn;
    const unhold = site.hold();
    this.#members.add(member);
    if (isOwn) this.#listening ??= this.#checks.listen();
    if (!isConfirmed) this.#checks.now();
    const release = (): void => {
      this.#members.delete(member);
      unhold();
      if (this.#members.size > 0) return;
      this.#listening?.abort();
      this.#listening = undefined;
    };
    return {
      site,
      isConfirmed,
      check: () => this.#checks.now(),
      send: (request) => this.#confirm([member], request),
      release,
      replace: this.#replace,
    };
  }

  readonly #replace = (): void => {
    if (this.isReplaced) return;
    this.isReplaced = true;
    for (const member of this.#members) member.restart();
  };

  /** Rejects if the user cannot be told now. */
  async #check(): Promise<void> {
    const members = [...this.#members];
    const tell = (failure?: Error): void => {
      for (const member of members) if (this.#members.has(member)) member.checked(failure);
    };
    try {
      if (members.length > 0 && (await this.#confirm(members))) tell();
    } catch (error) {
      tell(error as Error);
      throw error;
    }
  }

  async #confirm(members: readonly Member[], request?: Request): Promise<boolean> {
    const unhold = this.#login.site.hold(); // a user may click and leave the page
    try {
      let isSame = false;
      // Another check may have found a change meanwhile.
      await this.#login.ifCurrent([...new Set(members.map(({ conversation }) => conversation))], async (client) => {
        isSame = !this.isReplaced;
        if (isSame) await request?.(client);
      });
      if (!isSame) this.#replace();
      return isSame;
    } finally {
      unhold();
    }
  }
}

export function share(source: Source, member: Member): Share {
  const known = "client" in source ? byClient.get(source.client) : byAddress.get(JSON.stringify(source));
  const shared = known && !known.isReplaced ? known : new SharedLogin(source);
  if ("client" in source) byClient.set(source.client, shared);
  else byAddress.set(JSON.stringify(source), shared);
  return shared.join(member);
}
