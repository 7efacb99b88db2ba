// The page: a section for each conversation, with the statuses of its reports.
import { createClient } from "@statuswire/client";

async function get(path) {
  const response = await fetch(path);
  if (!response.ok) throw new Error(`${path}: ${response.status}`);
  return response.json();
}

async function token() {
  const response = await fetch("statuswire");
  if (response.status === 401 || response.status === 403) return null; // signed out
  if (!response.ok) throw new Error(`there is no token: ${response.status}`);
  return (await response.json()).token;
}

const { servers } = await get("statuswire");
const client = createClient({ servers, token });

for (const { id, title } of await get("conversations")) {
  const section = document.querySelector("template").content.cloneNode(true).firstElementChild;
  const show = (text) => section.querySelector("ol").append(Object.assign(document.createElement("li"), { textContent: text }));
  section.querySelector("h2").textContent = title;
  section.querySelector("button").onclick = () => fetch(`conversations/${id}/report`, { method: "POST" });
  document.querySelector("main").append(section);
  const clear = (why) => {
    section.querySelector("ol").replaceChildren();
    show(why);
  };
  await client.conversation(id).subscribe(["progress"], {
    snapshot: true,
    onStatus: ({ text }) => show(text),
    onDeleted: () => clear("Deleted."),
    onEnd: (error) => clear(error.message), // the user may not see it any more
  });
}
