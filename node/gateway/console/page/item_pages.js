// Found items as a grid, page by page.
import { nowMs } from "./api.js";
import { button, el, empty, markFocus, table } from "./dom.js";
import { NONE, brief, briefKey, count, plural, visible } from "./format.js";
import { attribute } from "./item_changes.js";
import { patiently, tallyInWords } from "./walk.js";

const PAGE_ITEMS = 25;
const CUT_FROM_ITEMS = 100;
const COLUMNS_LIMIT = 20;
// For one call. Without the names of the keys, a page that is too long cannot be cut.
const EXAMINED_LIMIT = 12800;
const EXAMINED_LIMIT_UNCUT = 800;
const QUIET_MS = 500; // A search shows its progress after this time.

// A filter may pass few items, so this reads on in growing steps until it has enough for a page. `goesOn` gets the page so far.
async function gather(read, keyNames, start, goesOn) {
  const page = { items: [], examined: 0, next: start };
  const most = keyNames.length > 0 ? EXAMINED_LIMIT : EXAMINED_LIMIT_UNCUT;
  let limit = PAGE_ITEMS;
  do {
    const { items, examined = 0, next } = await patiently(() => read(page.next, limit), () => goesOn(page));
    Object.assign(page, { items: [...page.items, ...items], examined: page.examined + examined, next });
    limit = Math.min(2 * limit, most);
  } while (page.next && page.items.length < PAGE_ITEMS && goesOn(page));
  if (page.items.length <= CUT_FROM_ITEMS || keyNames.length === 0) return page;
  const items = page.items.slice(0, CUT_FROM_ITEMS);
  return { items, examined: 0, next: Object.fromEntries(keyNames.map((name) => [name, items.at(-1)[name]])) };
}

// Returns the grid, and the number of attributes that it leaves out. A click on a row's first cell calls `open`.
export function grid(items, keyNames, open, whenEmpty) {
  const present = new Set(items.flatMap(Object.keys).sort());
  const names = [...new Set([...keyNames.filter((name) => present.has(name)), ...present])];
  if (items.length > 0 && names.length === 0) return [empty("No item of this page has any of the selected attributes."), 0];
  const text = (item, name) => attribute(item, name) ? (keyNames.includes(name) ? briefKey : brief)(item[name]) : "";
  const opener = (item, name) => button(text(item, name).trim() ? text(item, name) : NONE, () => open(item), ".link");
  const columns = names.slice(0, COLUMNS_LIMIT).map((name, place) => [visible(name), (item) => (place === 0 ? opener : text)(item, name)]);
  return [table(columns, items, whenEmpty), names.length - columns.length];
}

const summaryOf = (number, { items, examined }, hidden) => `Page ${number}: ${plural(items.length, "item")}` +
  (examined > items.length ? ` of ${count(examined)} examined` : "") +
  (hidden > 0 ? `. Open an item for ${plural(hidden, "more attribute")}` : "");

// `read(start, limit)` returns { items, examined, next }. The element's `load` reads the present page, at first page 1. It returns
// once that page is shown, or its progress. `date` gets the time at which each shown page was asked for. With `cuts`, an item's
// keys can serve as `start`.
export function itemPages(visit, read, { keyNames, cuts, open, date }) {
  const [cells, status] = [el("div"), el("span.quiet", { role: "status" })];
  let shown = { starts: [] }; // `starts` has the place at which each page after the first began.
  let running;
  // A disabled button would lose the focus.
  const turner = (text, target) => button(text, (event) => event.target.ariaDisabled || visit.attempt(() => turnTo(target())), ".repeats");
  const [previous, next] = [turner("Previous", () => shown.starts.slice(0, -1)), turner("Next", () => [...shown.starts, shown.next])];
  const stop = Object.assign(button("Stop", () => running.stopped = true), { hidden: true });
  const settle = (text) => {
    running = null;
    if (document.activeElement === stop) next.focus();
    [status.textContent, stop.hidden] = [text, true];
    [previous.ariaDisabled, next.ariaDisabled] = [shown.starts.length > 0 ? null : "true", shown.next ? null : "true"];
  };
  const search = async (starts, onProgress) => {
    const turn = running = { began: nowMs() };
    const page = await gather(read, cuts ? keyNames : [], starts.at(-1), ({ items, examined }) => {
      if (turn === running && nowMs() - turn.began >= QUIET_MS) {
        [status.textContent, stop.hidden] = [tallyInWords({ found: items.length, examined }), false];
        onProgress();
      }
      return turn === running && !turn.stopped && visit.current();
    }).catch((error) => turn === running && (settle("The search has failed."), Promise.reject(error)));
    if (turn !== running) return;
    shown = { starts, next: page.next };
    const [content, hidden] = grid(page.items, keyNames, open, page.next ? "No items so far. Next searches on." : "No items.");
    const refocus = markFocus(cells);
    cells.replaceChildren(content);
    refocus();
    date(turn.began);
    settle(summaryOf(starts.length + 1, page, hidden) + (turn.stopped && page.next ? ". Stopped before the end" : ""));
  };
  const turnTo = (starts) => new Promise((resolve, reject) => {
    let fail = reject;
    search(starts, () => resolve(fail = visit.fail)).then(resolve, (error) => fail(error));
  });
  settle("");
  const element = el("div", cells, el("footer", status, el("div.row", stop, previous, next)));
  return Object.assign(element, { load: () => turnTo(shown.starts), stop: () => running && (running.stopped = true) });
}
