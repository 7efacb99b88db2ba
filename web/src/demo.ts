// The demo's users. `statuswire serve --demo` hands them out at demo.json, to its own
// machine only; any other server answers 404, and the page asks for a token.

export interface DemoUser {
  readonly user: string;
  readonly token: string;
  readonly conversations: readonly string[];
}

export interface Demo {
  readonly users: readonly DemoUser[];
  /** The server's data folder, where the keys to publish are; empty if it does not say. */
  readonly data: string;
  /** The console's address; empty if there is none. */
  readonly consoleUrl: string;
  /** The path of the token for the console, on the server. */
  readonly tokenFile: string;
}

export const noDemo: Demo = { users: [], data: "", consoleUrl: "", tokenFile: "" };

/** Asks the server beside the page; no users where there is no demo. Fails when nothing answers. */
export async function loadDemo(page: string): Promise<Demo> {
  const answer = await fetch(new URL("demo.json", page), { cache: "no-store" });
  if (answer.status === 404) return noDemo;
  if (!answer.ok) throw new Error(`the server returned HTTP ${answer.status}`);
  return parseDemo(await answer.json());
}

export function parseDemo(value: unknown): Demo {
  const { users, data, console: url, operator_token_file: file } = fieldsOf(value);
  const consoleUrl = typeof url === "string" && /^https?:\/\//.test(url) ? url : "";
  const tokenFile = typeof file === "string" ? file : "";
  return { users: Array.isArray(users) ? users.flatMap(parseUser) : [], data: typeof data === "string" ? data : "", consoleUrl, tokenFile };
}

function parseUser(value: unknown): DemoUser[] {
  const { user, token, conversations } = fieldsOf(value);
  if (typeof user !== "string" || typeof token !== "string") return [];
  const list = Array.isArray(conversations) ? conversations.filter((id) => typeof id === "string") : [];
  return [{ user, token, conversations: list }];
}

const fieldsOf = (value: unknown): Readonly<Record<string, unknown>> =>
  typeof value === "object" && value !== null ? (value as Record<string, unknown>) : {};
