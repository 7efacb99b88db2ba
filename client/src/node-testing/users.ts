// The users of a test: their tokens, and the requests that are made in their name.

import { check } from "../checks.ts";
import type { StatuswireError } from "../errors.ts";
import { Api, questionPath, runPath } from "../server/api.ts";
import type { Publisher } from "../server/publisher.ts";
import type { ServerProcess } from "./process.ts";

type Id = string | number;

export type UserCalls = Pick<Publisher, "answerRun" | "cancelRun">;

/** One prefix for each first character of an id. A bare "*" would need a setting. */
const everyConversation = [..."ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-"].map(
  (first) => `${first}*`,
);

/** A server with a directory ignores `conversations`. */
export async function tokenFor(
  server: ServerProcess,
  user: Id,
  conversations: readonly Id[] = everyConversation,
): Promise<string> {
  check("conversations", conversations, Array.isArray(conversations), "a list of conversation ids");
  const access = conversations.map((entry) => `--conversation=${entry}`);
  return server.command("token", `--user=${user}`, "--as-issuer", ...access);
}

/** Acts with the publisher's key. If tokens give access, the server refuses that, and the user's token is sent. */
export function userCalls(server: ServerProcess, url: string, publisher: Publisher): UserCalls {
  const postAs = async (refusal: unknown, user: Id, conversation: Id, path: string, body: object): Promise<void> => {
    if ((refusal as StatuswireError).code !== "not_granted") throw refusal;
    const token = await tokenFor(server, user, [conversation]);
    await new Api({ url, token }).call("POST", path, { body });
  };
  return {
    async answerRun(conversation, id, answer) {
      const { question, value, user, askedAt } = answer;
      const path = `${questionPath(runPath(conversation, id), question)}/answer`;
      await publisher
        .answerRun(conversation, id, answer)
        .catch((refusal: unknown) => postAs(refusal, user, conversation, path, { value, asked_at: askedAt }));
    },
    async cancelRun(conversation, id, options) {
      const path = `${runPath(conversation, id)}/cancel`;
      await publisher
        .cancelRun(conversation, id, options)
        .catch((refusal: unknown) => postAs(refusal, options.user, conversation, path, {}));
    },
  };
}
