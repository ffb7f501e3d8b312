// The browser of items: scans a table or index, or queries it by key. The search is in the page's address.
import { call } from "./api.js";
import { tableBanner } from "./attention.js";
import { button, card, el, quiet } from "./dom.js";
import { bytes, plural } from "./format.js";
import { newItem, openItem } from "./item_editor.js";
import { itemPages } from "./item_pages.js";
import { countMatches, deleteMatches, downloadMatches } from "./matches.js";
import { keysOf } from "./schema.js";
import { reader } from "./search.js";
import { searchForm } from "./search_form.js";
import { notesOf } from "./search_notes.js";
import { tablePage } from "./table_page.js";
import { undoList } from "./undo.js";
import { upload } from "./upload.js";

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

export async function items(search, visit) {
  const TableName = search.table;
  const [{ Table: described }, { TimeToLiveDescription: expiry }] =
    await Promise.all([call("DescribeTable", { TableName }), call("DescribeTimeToLive", { TableName })]);
  const ownKeys = keysOf(described);
  const keyNames = [...keysOf(described, search.index), ...ownKeys].map((key) => key.name);
  const size = quiet(`About ${plural(described.ItemCount, "item")}, ${bytes(described.TableSizeBytes)}`);
  const changed = () => {
    size.remove();
    visit.attempt(results.load);
  };
  const table = {
    TableName, TableId: described.TableId, keyNames: ownKeys.map((key) => key.name), ttl: expiry.AttributeName, described, changed,
  };
  const results = itemPages(visit, reader(described, search), keyNames, (item) => visit.attempt(() => openItem(visit, table, item)));
  const blank = Object.fromEntries(ownKeys.map(({ name, type }) => [name, { [type]: type === "N" ? "0" : "" }]));
  const form = searchForm(described, search, visit.go);
  // The search itself reports any failure.
  const [notes] = await Promise.all([notesOf(described, search).catch(() => []), visit.attempt(results.load)]);
  form.append(el("div.notes", { role: "status" }, notes.map((note) => el("p", note))),
    matchButtons({ visit, table, described, search }, form));
  const actions = [size, button("Upload", () => upload(visit, table)), button("Add item", () => newItem(visit, table, blank))];
  return tablePage(TableName, "items", tableBanner(TableName), card("Items", actions, form, undoList(visit, table), results));
}
