// Calls the node, signed with AWS Signature Version 4. The secret is neither sent nor stored: the tab keeps only
// the signing keys of today and tomorrow.
import { hex, hmac, sha256 } from "./sha256.js";

const PATH = "/console/api"; // The node sees this path, also if a proxy serves the page below another.
const SCOPE = ["us-fastpath-1", "dynamodb", "aws4_request"];
const DAY_MS = 86400000;
const PATIENCE_MS = 15000;
export const BODY_LIMIT_BYTES = 4 << 20; // As in node/io/http.cc, like the next two.
const SMALL_BODY_BYTES = 64 << 10;
const BUSY = /^too many (large )?calls of the console/;
const BAD_KEY = /UnrecognizedClient|InvalidSignature|IncompleteSignature|ExpiredToken|MissingAuthentication/;
const PROXY_WANTS_PASSWORD = "A proxy refused the call (status 401). The page's signature takes the header Authorization, so the " +
  "proxy must not ask for a password there.";

// Tells the tabs of several clusters apart.
export const PLACE = location.host + location.pathname.replace(/\/$/, "");

// A proxy may serve several clusters and other programs below one origin, and they all share the tab's storage.
const KEPT_PREFIX = `fastpath ${location.pathname} `;
export const recall = (name) => JSON.parse(sessionStorage.getItem(KEPT_PREFIX + name));
export const keep = (name, value) => sessionStorage.setItem(KEPT_PREFIX + name, JSON.stringify(value));

let settings = { needsKey: true };
let clockAheadMs = 0;
let lastLargeCall = Promise.resolve();

export class Refusal extends Error {
  constructor(type, message, unsure = false) {
    super(message);
    this.type = type.split("#").at(-1);
    this.unsure = unsure; // The call may have been executed.
    this.badKey = BAD_KEY.test(type);
    this.denied = type.includes("AccessDenied");
  }
}

export const nowMs = () => Date.now() - clockAheadMs; // By the node's clock.
const stamp = (laterMs = 0) => new Date(nowMs() + laterMs).toISOString().replace(/[-:]|\.\d+/g, "");

export const session = () => recall("session");
export const mustSignIn = () => settings.needsKey && !session();

export function signOut() {
  for (const name of Object.keys(sessionStorage)) if (name.startsWith(KEPT_PREFIX)) sessionStorage.removeItem(name);
  settings.needsKey = true; // A cluster can require keys although this node is configured without them.
}

export function signIn(id, secret, token) {
  const days = [0, DAY_MS].map((laterMs) => stamp(laterMs).slice(0, 8));
  const keys = Object.fromEntries(days.map((day) => [day, [day, ...SCOPE].reduce(hmac, `AWS4${secret}`)]));
  keep("session", { id, token, keys });
}

function signedHeaders(headers, body) {
  const { id, token, keys } = session();
  const now = stamp();
  const day = now.slice(0, 8);
  if (!keys[day] || /[^!-~]/.test(id + token)) throw new Refusal("ExpiredToken", "");
  const sent = { "x-amz-date": now, ...token && { "x-amz-security-token": token }, ...headers };
  const signed = Object.entries({ host: location.host, ...sent }).sort(([a], [b]) => a < b ? -1 : 1);
  const names = signed.map(([name]) => name).join(";");
  const request = ["POST", PATH, "", ...signed.map((header) => header.join(":")), "", names, hex(sha256(body))];
  const scope = [day, ...SCOPE].join("/");
  const signature = hex(hmac(keys[day], ["AWS4-HMAC-SHA256", now, scope, hex(sha256(request.join("\n")))].join("\n")));
  return {
    ...sent,
    authorization: `AWS4-HMAC-SHA256 Credential=${id}/${scope}, SignedHeaders=${names}, Signature=${signature}`,
  };
}

async function ask(name, options) {
  const response = await fetch(new URL(name, import.meta.url), { ...options, signal: AbortSignal.timeout(PATIENCE_MS) }).catch(() => {
    throw new Refusal("", "This node does not answer. The page may be out of date.", true);
  });
  const text = await response.text().catch(() => "");
  if (response.status === 503 && BUSY.test(text)) throw new Refusal("ConsoleBusy", "This node has too many calls of the console.");
  const answer = await new Response(text).json().catch(() => null);
  if (response.ok && answer) return answer;
  const unsure = response.ok || response.status >= 500 && !(response.status === 503 && answer?.__type);
  const message = answer?.message ?? answer?.Message ??
    (response.status === 401 ? PROXY_WANTS_PASSWORD : `The answer was incomplete (status ${response.status}).`);
  throw new Refusal(answer?.__type ?? "", message, unsure);
}

export async function connect() {
  settings = await ask("settings");
  clockAheadMs = Date.now() - settings.nowMs;
}

/** @param {string} text @returns {number} */
export const sizeOf = (text) => new TextEncoder().encode(text).length;

// Throws if the node could not take the parameters as they are.
export function bodyOf(parameters) {
  const body = JSON.stringify(parameters, (name, value) => {
    if ([name, value].some((text) => typeof text === "string" && /\p{Surrogate}/u.test(text))) {
      throw new Refusal("ValidationException", "A text has half of a surrogate pair. It is not Unicode, so it cannot be stored.");
    }
    return value;
  });
  if (sizeOf(body) <= BODY_LIMIT_BYTES) return body;
  throw new Refusal("ValidationException", "The request is larger than the console's limit of 4 MiB.");
}

// Large calls go one by one. The node takes only a few at once, and each must arrive within seconds also on a slow line.
export async function send(operation, body, { service = "DynamoDB_20120810", invocation, attempt } = {}) {
  const headers = {
    "x-amz-target": `${service}.${operation}`,
    ...invocation && { "amz-sdk-invocation-id": invocation, "amz-sdk-request": `attempt=${attempt}` },
  };
  const post = async () => ask("api", { method: "POST", body, headers: session() ? signedHeaders(headers, body) : headers });
  if (sizeOf(body) <= SMALL_BODY_BYTES) return post();
  return lastLargeCall = lastLargeCall.then(post, post);
}

// For calls that may be repeated. Other changes go through write.js.
export const call = async (operation, parameters = {}, service = undefined) => send(operation, bodyOf(parameters), { service });
