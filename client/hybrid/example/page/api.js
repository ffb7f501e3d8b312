// Calls the service. Shows what a client has to do: pass the newest token to reads, and repeat a
// request with the same idempotency key while its outcome is not known.
import { $, showCall } from "./view.js";

const WRITE_TRIES = 32;
const READ_TRIES = 2;
const LONGEST_PAUSE_S = 4; // Retries must leave room for autosaves within the rate limit.
const TIME_LIMIT_MS = 15000;
const READ_AGAIN_MS = 3000;

export const pause = (ms) => new Promise((done) => setTimeout(done, ms));
export const mayPass = (answer) => answer.status === 0 || answer.status === 503;
export const newKey = () => crypto.getRandomValues(new Uint32Array(4)).join("-");

// One try. `status` is 0 if there was no answer. The token of an `old` request is not the newest.
export async function send({ name, method = "GET", path, body, key, old = false, user = $("user").value }) {
  const headers = { "X-User": user, "Content-Type": "application/json" };
  if (key) headers["Idempotency-Key"] = key;
  const after = sessionStorage.token;
  if (after) headers["X-After"] = after;
  let answer;
  try {
    const response = await fetch(`api/${path}`,
      { method, headers, body: JSON.stringify(body), signal: AbortSignal.timeout(TIME_LIMIT_MS) });
    const header = (field) => response.headers.get(field);
    answer = {
      ...await response.json(), ok: response.ok, status: response.status, store: header("X-Store"), trace: header("X-Trace-Id"),
      replayed: header("Idempotent-Replayed") === "true", ms: header("Server-Timing")?.split("=")[1],
    };
  } catch {
    answer = { ok: false, status: 0, error: "The service does not answer." };
  }
  // An autosave's token lacks an action that has ended meanwhile.
  if (answer.token && !old && (key || sessionStorage.token === after)) sessionStorage.token = answer.token;
  showCall(name, answer);
  return answer;
}

// Throws an Error with the `answer` if the request is refused, or if all tries fail.
export async function call(request) {
  for (let tries = 1; ; tries++) {
    const answer = await send(request);
    if (answer.ok) return answer;
    const isLast = tries === (request.method ? WRITE_TRIES : READ_TRIES);
    if (isLast || !mayPass(answer)) throw Object.assign(new Error(answer.error), { answer });
    await pause(1000 * Math.min(tries, LONGEST_PAUSE_S));
  }
}

const newestReads = new Map(); // By path.

// Passes the answer to `show` or the error to `fail`, unless a later read of the path has begun.
// During an outage the read repeats itself.
export async function read(name, path, show, fail) {
  const request = { name, path };
  const isNewest = () => newestReads.get(path) === request;
  newestReads.set(path, request);
  await call(request).then((answer) => isNewest() && show(answer), (error) => {
    if (isNewest()) fail(error);
    if (mayPass(error.answer)) setTimeout(() => isNewest() && read(name, path, show, fail), READ_AGAIN_MS);
  });
}
