// The page of a read-only link: /share#conversation=C&run=R&token=T. The token leaves the fragment
// only in the connection's login.

import { make } from "../../../client/src/element/dom.ts";
import { defaultLabels } from "../../../client/src/element/labels.ts";
import { shownStateOf, titleOf } from "../../../client/src/element/words.ts";
import { isConversationId } from "../../../client/src/status.ts";
import { expiryOf } from "../../../client/src/token.ts";
import { webSocketUrl } from "../address.ts";
import { showDeadPathsAsText } from "../application-paths.ts";
import { defaultsOf } from "../element-defaults.ts";
import { createClient, RunElement, type StatuswireError } from "../script.ts";
import { fitText } from "./fit.ts";
import { offerPlainText } from "./plain-text.ts";
import { incomplete, type Problem, problemOf } from "./problems.ts";
import { showTerms } from "./terms.ts";

const terms = document.getElementById("terms") as HTMLElement;
const problemBox = document.getElementById("problem") as HTMLElement;

function showProblem([title, advice]: Problem): void {
  document.title = title;
  terms.textContent = "";
  problemBox.replaceChildren(make("h2", "", title), make("p", "", advice));
}

function showLink(conversation: string, run: string | undefined, token: string, expiry: number): void {
  const client = createClient({ servers: webSocketUrl(location.href), token, name: "statuswire-share" });
  const element = Object.assign(new RunElement(), { client, conversation, run, tail: true, markdown: true });
  const check = (error: Partial<StatuswireError> | undefined): void => {
    const problem = problemOf(error?.kind);
    if (!problem || !element.isConnected) return;
    element.remove();
    void client.close();
    showProblem(problem);
  };
  client.on(() => check(client.reason));
  element.addEventListener("statuswire-error", ({ detail }) => check(detail.error));
  const updateTerms = showTerms(terms, client, expiry, run === undefined);
  element.addEventListener("statuswire-change", ({ detail }) => updateTerms(detail.runs));
  problemBox.after(element);
  offerPlainText(element);
  if (run === undefined) {
    element.runUrl = `#${new URLSearchParams({ conversation })}&run={run}&${new URLSearchParams({ token })}`;
    return;
  }
  element.addEventListener("statuswire-change", ({ detail: { runs: [shown] } }) => {
    document.title = shown ? `${defaultLabels[shownStateOf(shown)]}: ${titleOf(shown)}` : "Statuswire";
  });
  defaultsOf(RunElement).eagerBytes = 1 << 20; // most logs get their line numbers without a click
  fitText(element);
}

function start(): void {
  const { conversation = "", run, token = "" } = Object.fromEntries(new URLSearchParams(location.hash.slice(1)));
  const expiry = expiryOf(token);
  if (!isConversationId(conversation) || expiry === undefined) return showProblem(incomplete);
  showLink(conversation, run || undefined, token, expiry);
}

addEventListener("hashchange", () => location.reload());
showDeadPathsAsText();
defaultsOf(RunElement).opensAtError = true;
defaultsOf(RunElement).isLink = true;
start();
