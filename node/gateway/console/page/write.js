// Sends a change so that its repetition counts once. A change whose result is unknown keeps its invocation id, also
// over a reload, and the cluster answers the same id with the first result.
import { Refusal, bodyOf, call, keep, recall, send } from "./api.js";
import { hex, sha256 } from "./sha256.js";

const REPEAT_MS = 45000; // The cluster keeps an id for 70 s, and a try may take 15 s.
const UNSURE_LIMIT = 50;
// These refusals are recorded under the id, so they also hold for earlier tries.
const FINAL = ["ConditionalCheckFailedException", "DuplicateItemException"];
const UNKNOWN = "The change may or may not have been made. You can send it again: it will not be applied twice.";
const TOO_LATE = "This change was sent before, and its result is unknown. It is too late to repeat it safely, so nothing " +
  "was sent. Check the data first: the next try counts as a new change.";

/** @returns {string} */
export const newId = () => hex([...crypto.getRandomValues(new Uint8Array(16))]);

const unsureWrites = () => new Map(recall("unsure"));

function remember(digest, sent) {
  const writes = unsureWrites();
  if (sent) writes.set(digest, sent);
  else writes.delete(digest);
  keep("unsure", [...writes].slice(-UNSURE_LIMIT));
}

// A check for `write`: the table was not deleted and made again since the page read it.
export const sameTable = ({ TableName, TableId }) => async () => {
  const { Table: now } = await call("DescribeTable", { TableName });
  if (now.TableId !== TableId) throw new Error("Another table has this name now. It was left as it is. Reload the page to see it.");
  return now;
};

// `check` runs just before the change is sent, and may throw. It learns whether an earlier try may have been executed.
// Only a change with the same `intent` is a repetition. The user may delete an item, put it back, and delete it once more.
export async function write(operation, parameters, check, intent = "") {
  const body = bodyOf(parameters);
  const digest = hex(sha256(intent + operation + body));
  const earlier = unsureWrites().get(digest);
  await check?.(Boolean(earlier));
  if (earlier && Math.abs(Date.now() - earlier.atMs) > REPEAT_MS) {
    remember(digest, null);
    throw new Error(TOO_LATE);
  }
  const sent = earlier ? { ...earlier, attempt: (earlier.attempt ?? 1) + 1 } : { invocation: newId(), atMs: Date.now(), attempt: 1 };
  remember(digest, sent);
  try {
    const answer = await send(operation, body, sent);
    remember(digest, null);
    return answer;
  } catch (error) {
    if (error.unsure) throw new Refusal(error.type, `${error.type ? error.message : "No answer came."} ${UNKNOWN}`, true);
    if (earlier && !FINAL.includes(error.type)) error.message += " (An earlier try may have been executed.)";
    else remember(digest, null);
    throw error;
  }
}
