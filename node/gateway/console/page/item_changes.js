// Adds, edits and deletes an item without destroying somebody else's change. `place` is { TableName, TableId, keyNames, intent }.
//
// A condition can test neither an item's version nor the absence of unnamed attributes. So an edit writes only the
// attributes that it changes, each on the condition that it still has its old value. The legacy parameters are used,
// because they take names as they are, and have no limit on an expression's text.
import { call } from "./api.js";
import { visible } from "./format.js";
import { TYPE_NAMES, keysOf } from "./schema.js";
import { sameTable, write } from "./write.js";

const TESTED_LIMIT = 149; // A condition tests 150 attributes, and one of them proves that the item exists.

// The item is no longer the one that was read. `current` is undefined if it is gone.
export class Conflict extends Error {
  constructor(current) {
    super(`Somebody has ${current ? "changed" : "deleted"} this item since you opened it.`);
    this.current = current;
  }
}

export const attribute = (item, name) => Object.hasOwn(item, name) ? item[name] : undefined;

function same(a, b) {
  if (a?.M && b?.M) return changedNames(a.M, b.M).length === 0;
  if (a?.L && b?.L) return a.L.length === b.L.length && a.L.every((part, place) => same(part, b.L[place]));
  return JSON.stringify(a) === JSON.stringify(b);
}

export const changedNames = (before, after) => [...new Set([...Object.keys(before), ...Object.keys(after)])]
  .filter((name) => !same(attribute(before, name), attribute(after, name)));

const byName = (names, valueOf) => Object.fromEntries(names.map((name) => [name, valueOf(name)]));
export const keyOf = ({ TableName, keyNames }, item) => ({ TableName, Key: byName(keyNames, (name) => item[name]) });
const expected = (place, item, names) => byName([place.keyNames[0], ...names],
  (name) => attribute(item, name) ? { Value: item[name] } : { Exists: false });
export const conditionFailed = (error) => error.type === "ConditionalCheckFailedException";

// The whole item that has the key of `part`, or undefined.
export const readItem = async (place, part, ConsistentRead = true) =>
  (await call("GetItem", { ...keyOf(place, part), ConsistentRead })).Item;

async function requireUnchanged(place, item, { mayBeGone = false } = {}) {
  const current = await readItem(place, item);
  if (current ? changedNames(item, current).length > 0 : !mayBeGone) throw new Conflict(current);
}

const conflictOf = (place, item) => async (error) => {
  throw conditionFailed(error) ? new Conflict(await readItem(place, item)) : error;
};

/** @param {object} place @param {object} Item @param {() => unknown} [check] @returns {Promise<boolean>} False: the key exists. */
export function putNew(place, Item, check) {
  const Expected = byName([place.keyNames[0]], () => ({ Exists: false }));
  return write("PutItem", { TableName: place.TableName, Item, Expected }, check, place.intent)
    .then(() => true, (error) => conditionFailed(error) ? false : Promise.reject(error));
}

/** @param {object} described @param {object} item @returns {void} */
function requireKeys(described, item) {
  const wrong = keysOf(described).find(({ name, type }) => !attribute(item, name)?.[type]);
  if (!wrong) return;
  throw new Error(`The key ${visible(wrong.name)} needs a ${TYPE_NAMES[wrong.type]} value${wrong.type === "N" ? "" : " that is not empty"}.`);
}

export async function addItem(place, item) {
  const check = async () => requireKeys(await sameTable(place)(), item);
  if (!await putNew(place, item, check)) throw new Error("An item with this key exists already. It was left as it is.");
}

// With `besideOthers`, changes of other attributes are no conflict. They stay in any case. Returns the whole item before and
// after the edit, with those changes.
export async function editItem(place, before, after, besideOthers) {
  const names = changedNames(before, after);
  if (names.length > TESTED_LIMIT) {
    throw new Error(`One save can safely change ${TESTED_LIMIT} attributes, and this one changes ${names.length}. Nothing was saved.`);
  }
  const AttributeUpdates = byName(names, (name) => attribute(after, name) ? { Value: after[name] } : { Action: "DELETE" });
  const check = (repeated) => sameTable(place)().then(() => repeated || besideOthers || requireUnchanged(place, before));
  const update = { ...keyOf(place, before), AttributeUpdates, Expected: expected(place, before, names), ReturnValues: "ALL_OLD" };
  const { Attributes: old } = await write("UpdateItem", update, check, place.intent).catch(conflictOf(place, before));
  const now = (name) => attribute(names.includes(name) ? after : old, name);
  return { before: old, after: byName([...Object.keys(old), ...names].filter(now), now) };
}

// Returns the item that was deleted. It has more attributes than `item` if they came between the check and the deletion.
export async function deleteItem(place, item) {
  const names = Object.keys(item).filter((name) => !place.keyNames.includes(name));
  if (names.length > TESTED_LIMIT) {
    throw new Error(`This item has more than ${TESTED_LIMIT} attributes besides its key, so no condition can prove it unchanged. ` +
      "It was not deleted. PartiQL's DELETE removes it without that proof.");
  }
  const check = (repeated) => sameTable(place)().then(() => requireUnchanged(place, item, { mayBeGone: repeated }));
  const answer = await write("DeleteItem", { ...keyOf(place, item), Expected: expected(place, item, names), ReturnValues: "ALL_OLD" },
    check, place.intent).catch(conflictOf(place, item));
  return answer.Attributes;
}
