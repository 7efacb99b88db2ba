// The site of a framework's provider, whose options, and so its user, can change with each render.

import type { Client } from "../client.ts";
import type { ClientOptions } from "../options.ts";
import { Site, type SiteOptions } from "./site.ts";
import { TokenFunctions } from "./token-functions.ts";
import { UserChecks } from "./user-checks.ts";

/** What decides whose statuses arrive. Whether a token is the same user's is left to TokenUser. */
function identityOf(options: SiteOptions): readonly unknown[] {
  const { client, connection, servers, token } = options as ClientOptions & { readonly client?: Client };
  return client === undefined ? [connection, `${servers}`, typeof token] : [client, undefined, undefined];
}

const tokenOf = (options: SiteOptions): ClientOptions["token"] => ("client" in options ? undefined : options.token);

export class ProviderSite extends Site {
  readonly #checks: UserChecks;
  readonly #functions: TokenFunctions;
  #wasDrawn = false;
  #identity: readonly unknown[] | undefined; // read late: `client` may be a getter that makes one
  /** That of `options` when they were given, because a framework may change them in place. */
  #knownToken: ClientOptions["token"];

  constructor(options: SiteOptions, previous?: ProviderSite) {
    const token = tokenOf(options);
    const functions = previous ? previous.#functions : new TokenFunctions(token);
    super(options, {}, functions);
    this.#knownToken = token;
    this.#functions = functions;
    // The gap between checks carries over, or a new start could cause the next at once.
    this.#checks = new UserChecks(() => this.#check(), previous && previous.#checks);
  }

  /** Whether these options mean the same client. If not, the interface needs another site: nothing of this one may be shown. */
  fits(options: SiteOptions): boolean {
    const identity = (this.#identity ??= identityOf(this.options));
    if (this.isOutdated || !identityOf(options).every((part, i) => part === identity[i])) return false;
    const [known, token] = [this.#knownToken, tokenOf(options)];
    if (typeof token === "function" && token !== known) return !(this.#functions.changeWithUser && this.user.hasToken);
    return typeof known !== "string" || typeof token !== "string" || this.user.mayReplace(known, token);
  }

  /** This site if the options fit it, and otherwise a new one. */
  orNext(options: SiteOptions): ProviderSite {
    return this.fits(options) ? this : new ProviderSite(options, this);
  }

  /** The same, updated with the options. */
  next(options: SiteOptions = this.options): ProviderSite {
    const next = this.orNext(options);
    next.update(options);
    return next;
  }

  override get client(): Client {
    this.#identity ??= identityOf(this.options);
    return super.client;
  }

  /**
   * The interface was drawn with these options, which fit. Its user may have changed since the last time.
   * They are the same object unless the application has passed them again.
   */
  update(options: SiteOptions): void {
    const [known, token] = [this.#knownToken, tokenOf(options)];
    const isRedrawn = token !== known || (this.#wasDrawn && options !== this.options);
    if (typeof token === "function") this.#functions.given(token, options !== this.options);
    this.options = options;
    this.#knownToken = token;
    this.#wasDrawn = true;
    if (typeof known === "string" && typeof token === "string") void this.user.replace(known, token);
    else if (isRedrawn && typeof token === "function") this.#checks.afterRender();
  }

  /** For a provider: `hold` and `onOutdated`. Meanwhile it checks the user after the page's events. */
  readonly provide = (onOutdated: () => void): (() => void) => {
    const listening = this.#checks.listen();
    const stops = [this.hold(), this.onOutdated(onOutdated), () => listening.abort()];
    return () => stops.forEach((stop) => stop());
  };

  async #check(): Promise<void> {
    const canChange = typeof this.#knownToken === "function" && !this.isOutdated;
    if (canChange && this.holders > 0) await this.user.isCurrent();
  }
}
