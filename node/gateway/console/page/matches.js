// Counts, downloads or deletes all items that a search finds. Closing the dialog stops the work.
import { PLACE } from "./api.js";
import { ask, openDialog } from "./dialog.js";
import { button, el, listen, quiet } from "./dom.js";
import { unprotected } from "./empty_table.js";
import { choice } from "./fields.js";
import { Placeholders, filtersOf } from "./filters.js";
import { bytes, count, plural, visible } from "./format.js";
import { attribute, changedNames, conditionFailed, keyOf, readItem } from "./item_changes.js";
import { csvLines, jsonLines, saveFile } from "./item_files.js";
import { indexesOf, keysOf } from "./schema.js";
import { reader, searchInWords } from "./search.js";
import { notesOf } from "./search_notes.js";
import { keepChange, requireRoomForDeletion } from "./undo.js";
import { eachItem, eachPage, tallyInWords } from "./walk.js";
import { sameTable, write } from "./write.js";

const KEPT_LIMIT_BYTES = 128 << 20;
const DELETED_LIMIT = 100000;
const TESTED_LIMIT = 50; // With the filters they must fit into one expression.
const FORMATS = [["jsonl", "Lines of DynamoDB JSON, which lose nothing"], ["csv", "CSV, for spreadsheets"]];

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
    quiet("CSV has no types, and puts ' before a text that a spreadsheet would take for a formula."), status];
  ask(visit, { title: "Download", action: "Download", keeps: false }, parts, async () => {
    const { items } = await collect(scope, status) ?? {};
    if (!items) return;
    const { lines, lossy = [] } = format.read() === "csv" ? csvLines(items, table.keyNames) : { lines: jsonLines(items) };
    saveFile(`${table.TableName}.${format.read()}`, lines);
    const changed = lossy.length > 0 ? ` CSV does not keep ${lossy.slice(0, 8).map(visible).join(", ")} exactly.` : "";
    visit.tell(`Downloaded ${plural(items.length, "item")}.${changed}`);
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

/** @param {Scope} scope @param {object[]} items @param {Element} status @returns {Promise<void>} */
async function deleteAll(scope, items, status) {
  const { table, described, search } = scope;
  const [deleted, unsure] = [[], []];
  let spared = 0;
  const result = () => `Deleted ${count(deleted.length)} of ${plural(items.length, "item")}.` +
    (spared ? ` Spared ${count(spared)} that had changed.` : "") + (unsure.length ? ` ${count(unsure.length)} more may be deleted.` : "");
  const check = searchInWords(described, search) ? sameTable(table) : unprotected(table);
  try {
    await eachItem(items, () => status.isConnected, check, async (listed) => {
      // No condition can see a new attribute. The undo also needs the whole item if the answer is lost.
      const whole = await readItem(table, listed);
      if (!whole || findsWholeItems(scope) && changedNames(listed, whole).length > 0) {
        spared++;
      } else {
        await write("DeleteItem", deletionOf(scope, listed)).then((answer) => deleted.push(answer.Attributes), (error) => {
          if (error.unsure) unsure.push(whole);
          if (!conditionFailed(error)) throw error;
          spared++;
        });
      }
      status.textContent = result();
    });
  } finally {
    if (deleted.length + unsure.length > 0) keepChange({ place: table, text: result(), deleted: [...deleted, ...unsure], many: true });
    else if (spared > 0) scope.visit.tell(result());
    table.changed();
  }
}

/** @param {Scope} scope @returns {void} */
export function deleteMatches(scope) {
  requireRoomForDeletion();
  const [status, confirm] = [el("strong", { role: "status" }, "Searching…"), el("button.danger", { disabled: true }, "Delete")];
  let items;
  openDialog(scope.visit, "Delete matches", ({ form, problem, close, run }) => {
    listen(form, {
      submit: () => confirm.disabled || run(async () => {
        confirm.disabled = true; // After a failure, the list is out of date.
        await deleteAll(scope, items, status);
        close();
      }),
    });
    form.append(el("div.heading", el("h2", "Delete matches")), el("div.fields", subjectOf(scope), status,
      quiet(`An item stays if ${findsWholeItems(scope) ? "it" : "one of its values in this index"} changes first. Cancel stops it. ` +
        "Undo works until you reload or close this tab.")), problem, el("footer.end", button("Cancel", close, ".stops"), confirm));
    queueMicrotask(() => collect(scope, status, DELETED_LIMIT).then((found) => {
      if (!found) return;
      ({ items } = found);
      status.textContent = matchesInWords(items.length, found.examined);
      Object.assign(confirm, { disabled: items.length === 0, textContent: `Delete ${plural(items.length, "item")}` });
    }, (error) => problem.append(error.message)));
  });
}
