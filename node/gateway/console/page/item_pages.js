// Found items as a grid, page by page.
import { button, el, markFocus, quiet, table } from "./dom.js";
import { NONE, brief, count, plural, visible } from "./format.js";
import { attribute } from "./item_changes.js";

const PAGE_ITEMS = 25;
const COLUMNS_LIMIT = 20;
const EXAMINED_LIMIT = 800; // For one call.
const CALLS_LIMIT = 16;
const PATIENCE_MS = 3000;

// A filter may pass few items, so this reads on in growing steps until it has enough for a page.
async function gather(read, start) {
  const page = { items: [], examined: 0, next: start };
  const until = Date.now() + PATIENCE_MS;
  for (let calls = 0; calls < CALLS_LIMIT; calls++) {
    const { items, examined = 0, next } = await read(page.next, Math.min(PAGE_ITEMS << calls, EXAMINED_LIMIT));
    Object.assign(page, { items: [...page.items, ...items], examined: page.examined + examined, next });
    if (!next || page.items.length >= PAGE_ITEMS || Date.now() > until) break;
  }
  return page;
}

// Returns the grid, and the number of attributes that it leaves out. A click on a row's first cell calls `open`.
export function grid(items, firstNames, open, whenEmpty) {
  const names = [...new Set([...firstNames, ...items.flatMap(Object.keys).sort()])];
  const text = (item, name) => attribute(item, name) ? brief(item[name]) : "";
  const opener = (item, name) => button(text(item, name) || NONE, () => open(item), ".link");
  const columns = names.slice(0, COLUMNS_LIMIT).map((name, place) => [visible(name), (item) => (place === 0 ? opener : text)(item, name)]);
  return [table(columns, items, whenEmpty), names.length - columns.length];
}

// `read(start, limit)` returns { items, examined, next }. The element's `load` reads the present page, at first page 1.
export function itemPages(visit, read, firstNames, open) {
  const results = el("div");
  let shown = []; // The place at which each page after the first began.
  let turns = 0;
  const turnTo = async (starts) => {
    const turn = ++turns;
    const { items, examined, next } = await gather(read, starts.at(-1));
    if (turn !== turns) return;
    shown = starts;
    const [cells, hidden] = grid(items, firstNames, open, next ? "No items so far. Next searches on." : "No items.");
    const turner = (text, to, enabled) =>
      Object.assign(button(text, () => visit.attempt(() => turnTo(to)), ".repeats"), { disabled: !enabled });
    const refocus = markFocus(results);
    results.replaceChildren(cells, el("footer",
      quiet([`Page ${starts.length + 1}: ${plural(items.length, "item")}`, examined > items.length ? ` of ${count(examined)} examined` : "",
        hidden > 0 ? `. Open an item for ${plural(hidden, "more attribute")}` : ""].join("")),
      el("div.row", turner("Previous", starts.slice(0, -1), starts.length > 0), turner("Next", [...starts, next], next))));
    refocus();
  };
  return Object.assign(results, { load: () => turnTo(shown) });
}
