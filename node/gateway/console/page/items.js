// The browser of items: scans a table or index, or queries it by key. The search is in the page's address.
import { call, nowMs } from "./api.js";
import { tableBanner } from "./attention.js";
import { button, card, el, quiet } from "./dom.js";
import { readExpiry } from "./expiry.js";
import { bytes, plural } from "./format.js";
import { newItem, openItem } from "./item_editor.js";
import { itemPages } from "./item_pages.js";
import { countMatches, deleteMatches, downloadMatches } from "./matches.js";
import { keysOf } from "./schema.js";
import { reader, withKeyConditions } from "./search.js";
import { searchForm } from "./search_form.js";
import { notesOf } from "./search_notes.js";
import { tablePage } from "./table_page.js";
import { undoList } from "./undo.js";
import { upload } from "./upload.js";
import { sameTable } from "./write.js";

// A deletion requires that the user has seen its items.
/** @param {import("./matches.js").Scope} scope @param {{ isEdited: () => boolean, search: () => object }} form @returns {Element} */
function matchButtons(scope, form) {
  const opener = (open) => () => scope.visit.attempt(async () => {
    if (!form.isEdited()) return open(scope);
    if (open === deleteMatches) throw new Error("The form differs from the search that is shown. Press Find first.");
    return form.reportValidity() && open({ ...scope, search: form.search() });
  });
  return el("div.row.matches", button("Count", opener(countMatches)), button("Download", opener(downloadMatches)),
    button("Delete matches", opener(deleteMatches), ".bad"));
}

const sizeInWords = ({ ItemCount, TableSizeBytes }) => `About ${plural(ItemCount, "item")}, ${bytes(TableSizeBytes)}`;

export async function items(asked, visit) {
  const TableName = asked.table;
  const [{ Table: described }, expiry] = await Promise.all([call("DescribeTable", { TableName }), readExpiry(TableName)]);
  const [search, ownKeys] = [withKeyConditions(described, asked), keysOf(described)];
  const [size, notes, banner] = [quiet(sizeInWords(described)), el("div.notes", { role: "status" }), tableBanner(TableName)];
  // The search itself reports any failure of its notes.
  const load = () => Promise.all([visit.attempt(results.load),
    notesOf(described, search).catch(() => []).then((all) => notes.replaceChildren(...all.map((note) => el("p", note))))]);
  const changed = () => {
    size.textContent = "";
    load();
  };
  const table = { TableName, TableId: described.TableId, keyNames: ownKeys.map((key) => key.name), expiry, described, changed };
  // It keeps the form, and the page of the results.
  const refresh = () => visit.attempt(async () => {
    [table.described, table.expiry] = await Promise.all([sameTable(table)(), readExpiry(TableName)]);
    size.textContent = sizeInWords(table.described);
    banner.load();
    await load();
  });
  const results = itemPages(visit, reader(described, search), {
    keyNames: [...keysOf(described, search.index), ...ownKeys].map((key) => key.name), cuts: true,
    open: (item) => visit.attempt(() => openItem(visit, table, item)), date: (atMs) => visit.date(atMs, refresh),
  });
  const blank = Object.fromEntries(ownKeys.map(({ name, type }) => [name, { [type]: type === "N" ? "0" : "" }]));
  const form = searchForm(described, search, visit.go);
  visit.date(nowMs(), refresh);
  await load();
  form.append(notes, matchButtons({ visit, table, described, search }, form));
  const actions = [size, button("Upload", () => upload(visit, table)), button("Add item", () => newItem(visit, table, blank))];
  const undos = undoList(visit, table, (item, why) => newItem(visit, table, item, why));
  return tablePage(TableName, "items", banner, card("Items", actions, form, undos, results));
}
