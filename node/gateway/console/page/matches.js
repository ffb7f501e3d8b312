// Counts, downloads or deletes all items that a search finds. Closing the dialog stops the work.
import { ageNote } from "./age.js";
import { PLACE, nowMs } from "./api.js";
import { ask, openDialog } from "./dialog.js";
import { button, el, listen, quiet } from "./dom.js";
import { requireUnprotected, unprotected } from "./empty_table.js";
import { check, choice } from "./fields.js";
import { Placeholders, filtersOf, hasValue } from "./filters.js";
import { bytes, count, plural, visible } from "./format.js";
import { attribute, changedNames, conditionFailed, keyOf, readItem } from "./item_changes.js";
import { csvLines, jsonLines, saveFile } from "./item_files.js";
import { indexesOf, keysOf } from "./schema.js";
import { reader, searchInWords } from "./search.js";
import { notesOf } from "./search_notes.js";
import { keepChange, requireRoomForDeletion, whyIrreversible } from "./undo.js";
import { LeftOut, eachItem, eachPage, keyInWords, tallyInWords } from "./walk.js";
import { newId, sameTable, write } from "./write.js";

const KEPT_LIMIT_BYTES = 128 << 20;
const DELETED_LIMIT = 100000;
const TESTED_LIMIT = 50; // With the filters they must fit into one expression.
const FORMATS = [["jsonl", "Lines of DynamoDB JSON"], ["csv", "CSV, for spreadsheets"]];

/** @typedef {{ visit: object, table: object, described: object, search: Record<string, string> }} Scope */

/** @param {Scope} scope @param {object} more @returns {import("./search.js").Reader} */
function matchReader({ described, search }, more = {}) {
  const isGlobal = described.GlobalSecondaryIndexes?.some(({ IndexName }) => IndexName === search.index);
  return reader(described, search, { ConsistentRead: !isGlobal, ...more });
}

/** @param {Scope} scope @returns {boolean} */
const findsWholeItems = ({ described, search }) =>
  (indexesOf(described).find(({ IndexName }) => IndexName === search.index)?.Projection.ProjectionType ?? "ALL") === "ALL";

/** @param {Scope} scope @returns {Element} */
function subjectOf({ described, search }) {
  const words = searchInWords(described, search);
  const notes = el("div.notes");
  notesOf(described, search).then((all) => notes.append(...all.map((note) => el("p", note))), () => {});
  const source = `${described.TableName}${search.index ? `, by its index ${visible(search.index)},` : ""} on ${PLACE}`;
  return el("div.stack", el("p", words ? `The items of ${source} where ${words}.` : `All items of ${source}.`), notes);
}

// Returns nothing if it was stopped.
/** @param {Scope} scope @param {Element} status @param {number} limit @returns {Promise<{ items: object[], examined: number } | null>} */
async function collect(scope, status, limit = Infinity) {
  const items = [];
  let size = 0;
  const { examined, complete } = await eachPage(matchReader(scope), () => status.isConnected, (page, tally) => {
    for (const item of page) items.push(item);
    size += JSON.stringify(page).length;
    status.textContent = tallyInWords(tally);
    if (size <= KEPT_LIMIT_BYTES && items.length <= limit) return;
    throw new Error(`More than ${size > KEPT_LIMIT_BYTES ? bytes(KEPT_LIMIT_BYTES) : plural(limit, "item")} match, which is too much ` +
      "for this page. Narrow the search, or use the command line.");
  });
  return complete && status.isConnected ? { items, examined } : null;
}

const matchesInWords = (found, examined) => `${count(found)} of ${plural(examined, "examined item")} match${found === 1 ? "es" : ""}.`;

/** @param {Scope} scope @returns {void} */
export function countMatches(scope) {
  const status = el("strong", { role: "status" }, "Counting…");
  openDialog(scope.visit, "Count", ({ form, problem, close }) => {
    form.append(el("div.heading", el("h2", "Count")), el("div.fields", subjectOf(scope), status), problem,
      el("footer.end", button("Close", close)));
    const show = (_, tally) => {
      status.textContent = tally.complete ? matchesInWords(tally.found, tally.examined) : `${tallyInWords(tally)} so far…`;
      if (tally.complete) status.after(ageNote(nowMs()));
    };
    queueMicrotask(() => eachPage(matchReader(scope, { Select: "COUNT" }), () => status.isConnected, show).catch((error) => {
      status.textContent = "The count is not complete.";
      problem.textContent = error.message;
    }));
  });
}

/** @param {Scope} scope @returns {void} */
export function downloadMatches(scope) {
  const { visit, table } = scope;
  const [format, status] = [choice("Format", FORMATS), el("strong", { role: "status" })];
  const parts = [subjectOf(scope), !findsWholeItems(scope) && el("p.warn", "This index has only some of the items' attributes."), format,
    quiet("Upload and fastpath import read both back exactly. For that, a heading of CSV may have a type, as in zip:S."), status];
  ask(visit, { title: "Download", action: "Download", keeps: false }, parts, async () => {
    const { items } = await collect(scope, status) ?? {};
    if (!items) return;
    saveFile(`${table.TableName}.${format.read()}`, format.read() === "csv" ? csvLines(items, table) : jsonLines(items));
    visit.tell(`Downloaded ${plural(items.length, "item")}.`);
  });
}

// The item must still pass the filters, and have the values that the search found.
/** @param {Scope} scope @param {object} listed @returns {object} */
function deletionOf({ table, described, search }, listed) {
  const placeholders = new Placeholders();
  const names = new Set([...keysOf(described, search.index).map(({ name }) => name), ...Object.keys(listed)]);
  const tests = [...filtersOf(search).map((filter) => placeholders.filter(filter)), ...[...names].slice(0, TESTED_LIMIT)
    .map((name) => `${placeholders.name(name)}=${placeholders.value(attribute(listed, name))}`)];
  return { ...keyOf(table, listed), ConditionExpression: tests.join(" AND "), ...placeholders.parameters(), ReturnValues: "ALL_OLD" };
}

// With `forGood` it also deletes the items that an undo cannot put back.
/** @param {Scope} scope @param {object[]} items @param {boolean} forGood @param {Element} status @returns {Promise<void>} */
async function deleteAll(scope, items, forGood, status) {
  const { table, described, search } = scope;
  const [deleted, unsure, stayed] = [[], [], new LeftOut((item) => keyInWords(table, item))];
  let spared = 0;
  const result = () => `Deleted ${count(deleted.length)} of ${plural(items.length, "item")}.` +
    (spared ? ` Spared ${count(spared)} that had changed.` : "") + (unsure.length ? ` ${count(unsure.length)} more may be deleted.` : "") +
    stayed.inWords("stayed");
  const checkTable = searchInWords(described, search) ? sameTable(table) : unprotected(table);
  try {
    await eachItem(items, () => status.isConnected, checkTable, stayed, async (listed) => {
      // No condition can see a new attribute. The undo also needs the whole item if the answer is lost.
      const whole = await readItem(table, listed);
      const why = whole && !forGood && whyIrreversible(described, whole);
      if (!whole || findsWholeItems(scope) && changedNames(listed, whole).length > 0) {
        spared++;
      } else if (why) {
        stayed.add(listed, `An undo could not put it back. ${why}`);
      } else {
        await write("DeleteItem", deletionOf(scope, listed), null, newId()).then((answer) => deleted.push(answer.Attributes), (error) => {
          if (error.unsure) unsure.push(whole);
          if (!conditionFailed(error)) throw error;
          spared++;
        });
      }
      status.textContent = result();
    });
  } catch (error) {
    throw error.unsure ? new Error("The result of a deletion is not known: it may or may not have been made.") : error;
  } finally {
    status.textContent = result();
    if (deleted.length + unsure.length > 0) keepChange({ place: table, text: result(), deleted: [...deleted, ...unsure], many: true });
    else if (spared + stayed.size > 0) scope.visit.tell(result());
    table.changed();
  }
}

// A negated filter on a misspelt name passes all items.
/** @param {Scope} scope @param {() => boolean} goesOn @returns {Promise<void>} */
async function requireKnownNames(scope, goesOn) {
  const filters = filtersOf(scope.search);
  for (const { name } of filters.filter(({ is }) => is === "NE" || is === "NOT_CONTAINS")) {
    if (filters.some((other) => other.name === name && !hasValue(other.is))) continue;
    const search = { ...scope.search, filters: JSON.stringify([{ name, is: "EXISTS", value: "" }]) };
    let seen = false;
    const { examined, complete } = await eachPage(matchReader({ ...scope, search }, { Select: "COUNT" }), () => !seen && goesOn(),
      (_, { found }) => seen = found > 0);
    if (seen || !complete || examined === 0) continue;
    throw new Error(`No examined item has ${visible(name)}, so all pass its filter. If you mean that, use the test "is missing".`);
  }
}

// Offers to delete also the items that an undo cannot put back. It reads as the items to delete.
/** @param {Scope} scope @param {object[]} items @returns {Element} */
function chosenItems({ table, described }, items) {
  const [lost, forGood] = [new LeftOut((item) => keyInWords(table, item)), check("Delete these too, for good", false)];
  const reversible = items.filter((item) => {
    const why = whyIrreversible(described, item);
    if (why) lost.add(item, why);
    return !why;
  });
  return el("div.stack", { read: () => forGood.read() ? items : reversible, forGood: forGood.read },
    lost.size > 0 && [el("p.warn", lost.inWords("of them stay, since an undo could not put them back")), forGood]);
}

/** @param {Scope} scope @returns {void} */
export function deleteMatches(scope) {
  requireRoomForDeletion();
  const [status, confirm] = [el("strong", { role: "status" }, "Searching…"), el("button.danger", { disabled: true }, "Delete")];
  let chosen;
  const offer = () => {
    const { length } = chosen.read();
    Object.assign(confirm, { disabled: length === 0, textContent: `Delete ${plural(length, "item")}` });
  };
  const search = async () => {
    scope = { ...scope, described: await sameTable(scope.table)() }; // It may have a new index.
    if (!searchInWords(scope.described, scope.search)) requireUnprotected(scope.described);
    await requireKnownNames(scope, () => status.isConnected);
    const found = await collect(scope, status, DELETED_LIMIT);
    if (!found) return;
    status.textContent = matchesInWords(found.items.length, found.examined);
    status.after(chosen = listen(chosenItems(scope, found.items), { change: offer }), ageNote(nowMs()));
    offer();
  };
  openDialog(scope.visit, "Delete matches", ({ form, problem, close, run }) => {
    const again = button("Search again", () => scope.visit.attempt(async () => {
      close();
      deleteMatches(scope);
    }));
    listen(form, {
      submit: () => confirm.disabled || run(async () => {
        confirm.disabled = chosen.inert = true;
        // After a failure, the list is out of date.
        await deleteAll(scope, chosen.read(), chosen.forGood(), status).finally(() => confirm.replaceWith(again));
        close();
      }),
    });
    form.append(el("div.heading", el("h2", "Delete matches")), el("div.fields", subjectOf(scope), status,
      quiet(`An item stays if ${findsWholeItems(scope) ? "it" : "one of its values in this index"} changes first. Cancel stops it. ` +
        "Undo works until you reload or close this tab.")), problem, el("footer.end", button("Cancel", close, ".stops"), confirm));
    queueMicrotask(() => search().catch((error) => problem.append(error.message)));
  });
}
