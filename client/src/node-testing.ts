// The entry point `testing/node`: the real server, for an application's tests. No other entry point imports Node's
// modules, and none may import this one.

import { findBinary } from "./node-testing/binary.ts";
import { ServerProcess } from "./node-testing/process.ts";
import { type WaitingCalls, waitingCalls } from "./node-testing/runs.ts";
import { tokenFor, userCalls } from "./node-testing/users.ts";
import { createPublisher, type Publisher } from "./server/publisher.ts";

export interface ServerOptions {
  /** The program. Default: `STATUSWIRE_BIN`, or else `statuswire` on the PATH. */
  readonly binary?: string | undefined;
  /** Settings as in statuswire.conf. */
  readonly config?: string | undefined;
}

/** Servers share nothing, so their tests may run in parallel. */
export interface RunningServer extends WaitingCalls {
  /** The options of `createPublisher`. */
  readonly url: string;
  /** Of a key that may also manage conversations and act for users. */
  readonly token: string;
  /** Uses that key. */
  readonly publisher: Publisher;
  /**
   * Resolves with the options with which `createClient` or a provider connects as this user. With
   * `directory { kind: token }`, the token gives access to `conversations`, by default to all.
   */
  optionsFor(
    user: string | number,
    access?: { readonly conversations?: readonly (string | number)[] | undefined },
  ): Promise<{ readonly servers: string; readonly token: string }>;
  /** Resolves when the process has ended and its data is deleted. It may be called twice. */
  stop(): Promise<void>;
}

const createKey = ["key", "create", "test", "--role=service", "--bearer", "--manage-conversations", "--act-for-users"];

/**
 * Starts the program `statuswire` with temporary data, on free loopback ports. Rejects if the program is missing, or
 * with the end of its log if it does not start.
 */
export async function startServer({ binary, config = "" }: ServerOptions = {}): Promise<RunningServer> {
  const server = new ServerProcess(findBinary(binary));
  try {
    const { http: url, ws: servers } = await server.start(config);
    const token = await server.command(...createKey);
    const publisher = createPublisher({ url, token });
    return {
      url,
      token,
      publisher,
      optionsFor: async (user, access) => ({ servers, token: await tokenFor(server, user, access?.conversations) }),
      stop: () => server.stop(),
      ...waitingCalls(publisher, userCalls(server, url, publisher)),
    };
  } catch (error) {
    await server.stop();
    throw error;
  }
}
