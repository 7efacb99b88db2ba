// The server's refusal of a subject that no login grants, with its advice (internal/protocol/clienterr/advice.go).

const jetStreamRoots = ["$JS", "$KV", "$O"];
const knownRoots = ["status", "presence", "latest", "edge", "_INBOX", "$SYS", "$SRV"];
const noJetStream =
  "there is no JetStream API here, so subscribe to status.<conversation>.* " +
  "and request edge.<conversation>.history for stored statuses";

const isWildcard = (token: string): boolean => token === "*" || token === ">";

export const notGranted = (advice?: string): string =>
  `only status, presence and inbox subjects that the login grants are allowed` +
  `${advice === undefined ? "" : `: ${advice}`} [not_granted]`;

export function subscribeAdvice(subject: string): string | undefined {
  const [root = "", conversation = ""] = subject.split(".");
  if (jetStreamRoots.includes(root)) return noJetStream;
  const spansConversations = (root === "status" || root === "presence") && isWildcard(conversation);
  if (isWildcard(root) || spansConversations) {
    return "name one conversation, as in status.<conversation>.*, or subscribe to latest.<user> for all of them";
  }
  if (knownRoots.includes(root)) return undefined;
  return (
    "for replies, remove the option inboxPrefix, because inboxes must begin with _INBOX; " +
    "for statuses, subscribe to status.<conversation>.*"
  );
}

export function publishAdvice(subject: string): string | undefined {
  const [root = ""] = subject.split(".");
  if (jetStreamRoots.includes(root)) return noJetStream;
  return root === "status" ? "publish statuses from your back end, with a service key" : undefined;
}
