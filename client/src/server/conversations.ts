// Manages conversations and their members, with a service key that has that permission.

import { bad, check, checkCategories, shown } from "../checks.ts";
import { StatuswireError, UnavailableError } from "../errors.ts";
import { fieldsOf } from "../status.ts";
import { type Calls, checkUser, conversationPath } from "./api.ts";
import { maxTextBytes, shortened } from "./text.ts";

export interface ConversationSettings {
  readonly owner: string | number;
  /** The users besides the owner. */
  readonly members?: readonly (string | number)[] | undefined;
  readonly title?: string | undefined;
  /** In addition to the default categories. */
  readonly categories?: readonly string[] | undefined;
}

export interface StoredConversation {
  readonly id: string;
  readonly owner: string;
  readonly members: readonly string[];
  readonly title: string | undefined;
  /** The custom categories. */
  readonly categories: readonly string[];
}

/** These calls need a key that was created with `--manage-conversations`. */
export interface ConversationCalls {
  /** Creates a conversation, or replaces its settings: members and categories that are left out are removed. */
  putConversation(id: string | number, settings: ConversationSettings): Promise<StoredConversation>;
  /** Resolves with undefined if there is none. */
  getConversation(id: string | number): Promise<StoredConversation | undefined>;
  /** Deletes a conversation with its statuses and runs. It is no error if there is none. */
  deleteConversation(id: string | number): Promise<void>;
  addMember(conversation: string | number, user: string | number): Promise<StoredConversation>;
  /** The user's subscriptions to it end. The owner cannot be removed. */
  removeMember(conversation: string | number, user: string | number): Promise<StoredConversation>;
}

const conversationNotFound = 20103;

export const conversationCalls = (api: Calls): ConversationCalls => ({
  async putConversation(id, settings) {
    const { owner, members, title, categories } = { ...settings };
    check("members", members, Array.isArray(members), "an array of users");
    const body = {
      owner: checkUser("owner", owner),
      members: members?.map((member) => checkUser("a member", member)),
      title: shortened(title, maxTextBytes),
      categories: checkCategories(categories),
    };
    return readConversation(await api.call("PUT", conversationPath(id), { body }));
  },
  getConversation: async (id) => api.call("GET", conversationPath(id)).then(readConversation, unlessNotFound),
  async deleteConversation(id) {
    await api.call("DELETE", conversationPath(id)).catch(unlessNotFound); // also what a retry gets after a lost reply
  },
  addMember: async (conversation, user) => readConversation(await api.call("PUT", memberPath(conversation, user))),
  removeMember: async (conversation, user) =>
    readConversation(await api.call("DELETE", memberPath(conversation, user))),
});

function memberPath(conversation: string | number, given: string | number): string {
  const user = checkUser("user", given);
  // A URL parser would resolve these, and DELETE members/.. would delete the conversation.
  if (user === "." || user === "..") bad(`the user ${shown(user)} cannot be named in a path: use putConversation`);
  return `${conversationPath(conversation)}/members/${encodeURIComponent(user)}`;
}

function unlessNotFound(error: unknown): undefined {
  if (!(error instanceof StatuswireError && error.errCode === conversationNotFound)) throw error;
  return undefined;
}

const stringsOf = (value: unknown): string[] => (Array.isArray(value) ? value.map(String) : []);

function readConversation(reply: Record<string, unknown>): StoredConversation {
  const { id, owner, members, title, categories } = fieldsOf(reply.conversation);
  if (typeof id !== "string") throw new UnavailableError("unavailable", "invalid conversation reply from the server");
  return {
    id,
    owner: String(owner ?? ""),
    members: stringsOf(members),
    title: typeof title === "string" ? title : undefined,
    categories: stringsOf(categories),
  };
}
