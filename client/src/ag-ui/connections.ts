// A back end's connections as its users. Requests of one user share a connection, which stays open
// for a while, because each new subscription counts toward the user's `limits.subscription_changes`.

import type { Client } from "../client.ts";

const idleMillis = 60_000;

interface Shared {
  readonly client: Promise<Client>;
  leases: number;
  timer?: ReturnType<typeof setTimeout>;
}

export interface Lease {
  readonly client: Client;
  /** Call it once. */
  release(): void;
}

export class Connections {
  readonly #open: (user: string) => Promise<Client>;
  readonly #shared = new Map<string, Shared>(); // by user

  constructor(open: (user: string) => Promise<Client>) {
    this.#open = open;
  }

  async take(user: string): Promise<Lease> {
    const shared = this.#shared.get(user) ?? this.#add(user);
    shared.leases++;
    clearTimeout(shared.timer);
    const client = await shared.client;
    const release = (): void => {
      if (--shared.leases === 0 && this.#shared.get(user) === shared) {
        shared.timer = setTimeout(() => void this.#close(user, shared), idleMillis);
      }
    };
    return { client, release };
  }

  async close(): Promise<void> {
    await Promise.all([...this.#shared].map(([user, shared]) => this.#close(user, shared)));
  }

  #add(user: string): Shared {
    const shared: Shared = { client: Promise.resolve(user).then(this.#open), leases: 0 };
    const close = (): void => void this.#close(user, shared);
    this.#shared.set(user, shared);
    // After a failure or a refusal, the next request connects again.
    shared.client.then(
      (client) => client.on(() => (client.state === "closed" || client.state === "refused") && close()),
      close,
    );
    return shared;
  }

  async #close(user: string, shared: Shared): Promise<void> {
    if (this.#shared.get(user) !== shared) return;
    this.#shared.delete(user);
    clearTimeout(shared.timer);
    await shared.client.then((client) => client.close()).catch(() => {});
  }
}
