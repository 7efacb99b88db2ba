// The kind of directory that a suite runs with. withEachDirectory in test/e2e sets it.
import { randomBytes } from "node:crypto";
import { parseArgs } from "node:util";

const kind = process.env.DIRECTORY_KIND ?? "builtin";
if (kind !== "builtin" && kind !== "token") throw new Error(`DIRECTORY_KIND is "${kind}": expected builtin or token`);

export const accessInToken = kind === "token";

/** The server's setting for this kind. */
export const directoryConfig = accessInToken ? "directory { kind: token }\n" : "";

/** Returns the options of a test that cannot run with access in the token. The report shows the reason. */
export function needsDirectory(reason, options = {}) {
  if (typeof reason !== "string" || reason === "") throw new Error("say why the test cannot run with access in the token");
  return accessInToken ? { ...options, skip: reason } : options;
}

/** Gives a connected client its user's current access. With a directory, the server does that by itself. */
export async function applyAccess(client) {
  if (accessInToken) await client.renewToken();
}

const unique = () => randomBytes(6).toString("hex");

/**
 * Who may see which conversation. With the built-in directory, each change is a command to the
 * server. With access in the token, this is the application's table, from which it signs the claim.
 */
export class Conversations {
  #run;
  #usersByConversation = new Map();
  #prefixByUser = new Map();

  /** `run` runs a command of the command line against the server. */
  constructor(run) {
    this.#run = run;
  }

  /**
   * Returns a token for a user who has no conversations yet. It covers those that the user will
   * own, by a prefix, if their ids come from `newId`. A shared conversation needs a later token.
   */
  firstToken(user) {
    if (!accessInToken) return this.#run("token", "--user", user);
    const prefix = `c-${unique()}-`;
    this.#prefixByUser.set(user, prefix);
    return this.#run("token", "--user", user, "--conversation", `${prefix}*`);
  }

  /** Returns an unused id for a conversation of this owner. */
  newId(owner) {
    return `${this.#prefixByUser.get(owner) ?? "c-"}${unique()}`;
  }

  /** Returns the claims that give the user their current access. */
  claimsOf(user) {
    if (!accessInToken) return {};
    const ids = [...this.#usersByConversation].filter(([, users]) => users.has(user)).map(([id]) => id);
    const prefix = this.#prefixByUser.get(user);
    return { iat: Math.floor(Date.now() / 1000), conversations: prefix === undefined ? ids : [`${prefix}*`, ...ids] };
  }

  /** Takes the flags of `conversation create`. With access in the token, any but --member is an error. */
  async create(id, owner, ...flags) {
    if (accessInToken) {
      const { values } = parseArgs({ args: flags, options: { member: { type: "string", multiple: true, default: [] } } });
      this.#usersByConversation.set(id, new Set([owner, ...values.member]));
    } else {
      await this.#run("conversation", "create", id, "--owner", owner, ...flags);
    }
    return id;
  }

  async addMember(id, user) {
    if (accessInToken) this.#usersByConversation.get(id).add(user);
    else await this.#run("conversation", "add", id, "--member", user);
  }

  async removeMember(id, user) {
    if (accessInToken) this.#usersByConversation.get(id).delete(user);
    else await this.#run("conversation", "remove", id, "--member", user);
  }

  async delete(id) {
    this.#usersByConversation.delete(id);
    await this.#run("conversation", "delete", id);
  }
}
