// nats-core is a CommonJS package, so its bundle needs an entry that names the exports.
export { wsconnect } from "../../node/node_modules/@nats-io/nats-core/lib/mod.js";
