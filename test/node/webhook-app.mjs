// An application that waits for an approval without a worker. Its first job asks and exits; the
// webhook run.answered starts the second in a new process. TestApprovalSurvivesFailoverAndDeadReceiver
// runs it with the server's URL, the key's token and the secret in the environment.
import { execFile } from "node:child_process";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { Webhook } from "standardwebhooks";
import { createPublisher } from "../../client/dist/server.js";

const [command, ...args] = process.argv.slice(2);
const { STATUSWIRE_HTTP: url, STATUSWIRE_TOKEN: token, WEBHOOK_SECRET: secret } = process.env;

async function work(conversation, id) {
  const run = await createPublisher({ url, token }).startRun(conversation, { id, attempt: "next", resume: true, timeout: "1h" });
  if (run.attempt === 1) run.part("a").write("Refund 20 € to Zoë? ");
  const { answer } = await run.askWithoutWaiting("Refund?", { id: "refund", options: ["yes", "no"] });
  if (!answer) return run.release();
  run.part("a").write(`${answer.user} said ${answer.value}.`);
  return run.end();
}

// Prints the type and id of each request whose signature is valid.
function receive(host, port) {
  const jobs = new Set();
  createServer(async (request, response) => {
    const { type, data } = new Webhook(secret).verify(await text(request), request.headers);
    const id = request.headers["webhook-id"];
    if (type === "run.answered" && !jobs.has(id)) {
      jobs.add(id);
      execFile(process.execPath, [process.argv[1], "work", data.conversation, data.run], (error) => {
        if (error) throw error;
      });
    }
    console.log(type, id);
    response.writeHead(204).end();
  }).listen(Number(port), host);
  process.stdin.resume().on("end", () => process.exit());
}

await { work, receive }[command](...args);
