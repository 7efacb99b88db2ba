// Browsers that log in with tokens of their application, which signs each with the key
// that a file names at that moment. Some stay, others come one after the other, log in
// and go. It prints one line of JSON for whatever becomes of one, and ends when its
// input does.
import { createHmac, createPrivateKey, sign } from "node:crypto";
import { readFileSync } from "node:fs";
import { tokenAuthenticator, wsconnect } from "@nats-io/nats-core";

const { servers, signing, stay, rate, patient } = JSON.parse(process.argv[2]);
const print = (line) => process.stdout.write(`${JSON.stringify(line)}\n`);
const segment = (value) => Buffer.from(JSON.stringify(value)).toString("base64url");

/** The file has a list of { issuer, alg, kid, key }: HS256 with the text, ES256 with PEM. */
function token(n) {
  const keys = JSON.parse(readFileSync(signing, "utf8"));
  const { issuer, alg, kid, key } = keys[n % keys.length];
  const signed = `${segment({ alg, kid })}.${segment({ iss: issuer, sub: `user-${n % 100}`, exp: Math.floor(Date.now() / 1000) + 3600 })}`;
  const signature =
    alg === "HS256"
      ? createHmac("sha256", key).update(signed).digest("base64url")
      : sign("sha256", signed, { key: createPrivateKey(key), dsaEncoding: "ieee-p1363" }).toString("base64url");
  return `${signed}.${signature}`;
}

const options = (n) => ({ servers, authenticator: tokenAuthenticator(() => token(n)), timeout: 20_000 });

async function staying(n) {
  const more = patient ? { timeout: 500, waitOnFirstConnect: true, maxReconnectAttempts: -1, reconnectTimeWait: 100, reconnectJitter: 0 } : { reconnect: false };
  const nc = await wsconnect({ ...options(n), ...more });
  nc.closed().then((error) => print({ event: "lost", error: `${error}` }));
}

async function comeAndGo(n) {
  try {
    const nc = await wsconnect({ ...options(n), reconnect: false });
    await nc.flush();
    print({ event: "in" });
    await nc.close();
  } catch (error) {
    print({ event: "refused", error: error.message });
  }
}

process.stdin.resume();
process.stdin.on("end", () => process.exit(0));
for (let n = 0; n < stay; n += 20) {
  await Promise.all(Array.from({ length: Math.min(20, stay - n) }, (_, i) => staying(n + i)));
}
print({ event: "up" });
let n = 0;
if (rate > 0) setInterval(() => comeAndGo(n++), 1000 / rate);
