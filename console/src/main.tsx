import { render, type VNode } from "preact";
import { useCallback, useEffect, useState } from "preact/hooks";
import { ApiError, Client, toApiError } from "./api/client.ts";
import { isTemporary } from "./api/hooks.ts";
import type { Identity } from "./api/types.ts";
import { protectInputFromRenders } from "./rendering.ts";
import { storedToken, storeToken } from "./session.ts";
import { Shell } from "./shell.tsx";
import { Loading } from "./ui/states.tsx";
import { SignIn } from "./views/sign-in.tsx";

type State =
  | { readonly is: "restoring" }
  | { readonly is: "out"; readonly reason: string }
  | { readonly is: "in"; readonly api: Client; readonly key: Identity };

const rejected = "The server does not accept this token. The key may have been revoked or rotated.";

/** Checks a token, and throws an ApiError that says what to do if it cannot be used. */
async function identify(token: string): Promise<Identity> {
  if (!/^swk_[!-~]+$/.test(token)) throw new ApiError(400, "This is not a key’s token. A key’s token is one word that starts with swk_.");
  try {
    return await new Client(token, () => {}).get<Identity>("/whoami");
  } catch (thrown) {
    const error = toApiError(thrown);
    if (error.code === 401) throw new ApiError(401, rejected);
    if (error.code === 403) throw new ApiError(400, "This key’s role cannot use the console. Use an operator, viewer or manager key.");
    throw error;
  }
}

function App(): VNode {
  const [state, setState] = useState<State>(() => (storedToken() ? { is: "restoring" } : { is: "out", reason: "" }));
  const signOut = useCallback((reason: string): void => {
    storeToken("");
    setState({ is: "out", reason });
  }, []);
  const signIn = useCallback(async (token: string): Promise<void> => {
    const key = await identify(token);
    storeToken(token);
    setState({ is: "in", key, api: new Client(token, () => signOut(`You were signed out. ${rejected}`)) });
  }, [signOut]);
  useEffect(() => {
    const token = storedToken();
    if (!token) return;
    signIn(token).catch((thrown: unknown) => {
      const error = toApiError(thrown);
      if (isTemporary(error)) setState({ is: "out", reason: `Could not sign in: ${error.message}. Reload the page to try again.` });
      else signOut(error.message);
    });
  }, [signIn, signOut]);

  if (state.is === "restoring") return <main><Loading /></main>;
  if (state.is === "out") return <SignIn reason={state.reason} onToken={signIn} />;
  return <Shell api={state.api} identity={state.key} onSignOut={() => signOut("")} />;
}

protectInputFromRenders();
const root = document.getElementById("app");
if (root) render(<App />, root);
