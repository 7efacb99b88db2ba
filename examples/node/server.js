// The back end of a team that has Statuswire show what its assistant is doing: it signs
// a token for each user, keeps in PostgreSQL who may see what, and runs a job for each question.
import { randomUUID } from "node:crypto";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { createPublisher } from "@statuswire/client/server";
import { SignJWT } from "jose";
import pg from "pg";

const { LISTEN = "127.0.0.1:3000", STATUSWIRE_URL = "http://127.0.0.1:8080" } = process.env;

const read = async (file) => (await readFile(file, "utf8")).trim();
const secret = new TextEncoder().encode(await read("app.secret"));
const db = new pg.Pool({ database: "chats" }); // where PGHOST, PGUSER and so on say
const publisher = createPublisher({ url: STATUSWIRE_URL, token: await read("data/keys/service.token") });

/** Stands for the login that you have: here the browser asks for name and password. */
async function signedIn(request) {
  const [name, ...password] = Buffer.from(request.headers.authorization?.split(" ")[1] ?? "", "base64").toString().split(":");
  const { rows } = await db.query("select id from users where id = $1 and password = crypt($2, password)", [name, password.join(":")]);
  return rows[0]?.id;
}

const token = (user) =>
  new SignJWT().setProtectedHeader({ alg: "HS256" }).setIssuer("chats").setSubject(user).setIssuedAt().setExpirationTime("15m").sign(secret);

/** The job's work. Everyone in the conversation sees its statuses, and a cancel aborts its signal. */
async function answer({ publish, signal }, question) {
  publish({ category: "engine", text: "Thinking about it", metadata: { question } });
  await sleep(300, undefined, { signal }); // the work
  publish({ category: "tool", text: "Counting the letters" });
  await sleep(300, undefined, { signal });
  publish({ category: "info", text: `It has ${question.length} letters` });
  return question.length;
}

const json = (body) => ({ type: "application/json", body: JSON.stringify(body) });
const file = async (type, name) => ({ type, body: await readFile(`public/${name}`) });

const routes = {
  "GET /": () => file("text/html", "index.html"),
  "GET /page.js": () => file("text/javascript", "page.js"),
  "GET /statuswire": async ({ user }) => json({ servers: STATUSWIRE_URL.replace(/^http/, "ws"), token: await token(user) }),
  "GET /conversations": async ({ user }) => {
    const sql = "select id, title from conversations join members on conversation = id where user_id = $1 order by title limit 3";
    return json((await db.query(sql, [user])).rows);
  },
  "POST /ask": async ({ user, query }) => {
    const sql = "select conversation from members where user_id = $1 and conversation::text = $2";
    const { rows } = await db.query(sql, [user, query.get("conversation")]);
    if (rows.length === 0) return undefined;
    const question = query.get("question") ?? "";
    publisher.job(rows[0].conversation, randomUUID(), (job) => answer(job, question), { title: question }).catch(console.error);
    return json({});
  },
};

async function handle(request, response) {
  const { pathname, searchParams: query } = new URL(request.url, "http://localhost");
  const user = await signedIn(request);
  if (user === undefined) return response.writeHead(401, { "WWW-Authenticate": 'Basic realm="chats"' }).end("log in first");
  const foreign = !["same-origin", "none", undefined].includes(request.headers["sec-fetch-site"]);
  if (foreign && request.method !== "GET") return response.writeHead(403).end("ask from our own page");
  const found = await routes[`${request.method} ${pathname}`]?.({ user, query });
  if (found === undefined) return response.writeHead(404).end("there is no such thing");
  return response.writeHead(200, { "Content-Type": found.type }).end(found.body);
}

const server = createServer((request, response) => {
  handle(request, response).catch((error) => {
    console.error(error);
    response.writeHead(500).end("that went wrong");
  });
});
const [host, port] = LISTEN.split(":");
server.listen(port, host, () => console.log(`http://${LISTEN}`));
