import { execSync } from "node:child_process";
import { createClient } from "@statuswire/client";

const [servers, token, publish] = process.argv.slice(2);
const client = createClient({ servers, token: () => token });
const subscription = await client.conversation("c").subscribe(["engine"]);
execSync(publish);
for await (const { text } of subscription) {
  console.log(text);
  process.exit(0);
}
