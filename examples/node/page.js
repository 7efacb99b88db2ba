// The page: a section for each conversation, with the statuses of the assistant.
import { tokenAuthenticator, wsconnect } from "@nats-io/nats-core";

async function get(path) {
  const response = await fetch(path);
  if (!response.ok) throw new Error(`${path}: ${response.status}`);
  return response.json();
}

let { servers, token } = await get("statuswire");
const nc = await wsconnect({
  servers,
  name: crypto.getRandomValues(new Uint8Array(16)).join("-"), // of this page alone: over a reconnect nothing is lost
  authenticator: tokenAuthenticator(() => token),
  maxReconnectAttempts: -1,
});
async function renew() {
  ({ token } = await get("statuswire"));
  await nc.request("gateway.token", token);
}
setInterval(() => renew().catch(console.warn), 5 * 60_000); // a token lives for 15 minutes
nc.closed().then(() => location.reload()); // given up: the token had ended while the laptop slept

for (const { id, title } of await get("conversations")) {
  const section = document.querySelector("template").content.cloneNode(true).firstElementChild;
  const show = (text) => section.querySelector("ol").append(Object.assign(document.createElement("li"), { textContent: text }));
  section.querySelector("h2").textContent = title;
  section.querySelector("form").onsubmit = (event) => {
    event.preventDefault();
    const question = new FormData(event.target).get("question");
    void fetch(`ask?${new URLSearchParams({ conversation: id, question })}`, { method: "POST" });
  };
  document.querySelector("main").append(section);
  for (const category of ["engine", "tool", "info"]) {
    nc.subscribe(`status.${id}.${category}`, {
      callback(error, message) {
        if (error || message.headers.has("Status-Deleted")) section.querySelector("ol").replaceChildren(); // the user may not see it any more
        show(error ? error.message : message.json().text);
      },
    });
  }
}
