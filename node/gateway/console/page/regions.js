// The global tables, with the link from each of their other regions into this one.
import { badge, card, el, link, quiet, table } from "./dom.js";
import { NONE, count, duration, utc, visible } from "./format.js";

const OVERVIEW_ROWS = 8;

function stateOf({ state, link: linkState, problem }) {
  const word = (state === "ACTIVE" ? linkState : state === "UNKNOWN" ? "no answer" : state).toLowerCase();
  if (word === "following") return problem ? badge("warn", "behind") : badge("good", word);
  return badge(["no answer", "refused", "unreachable"].includes(word) ? "bad" : "warn", word);
}

const COLUMNS = [
  ["Table", (row) => link("items", { table: row.table }, row.table)], ["From region", (row) => visible(row.region)],
  ["State", stateOf], ["Lag", (row) => duration(row.lagMs), "number"],
  ["Merged", (row) => count(row.merged), "number"], ["Conflicts", (row) => count(row.conflicts), "number"],
];

const COMPARISON_COLUMNS = [
  COLUMNS[0], ["Comparison", ({ state }) => badge({ equal: "good", differs: "bad" }[state] ?? "warn", state)],
  ["Last found equal (UTC)", ({ equalAt }) => equalAt ? utc(equalAt) : NONE],
  ["Keys that kept changing", (row) => count(row.unsettled), "number"],
  ["Under way", ({ percent }) => percent === undefined ? NONE : `${percent} %`, "number"],
  ["Problem", (row) => visible(row.problem) || NONE, "prose"],
];

// Troubled links come first. The row of this region's own copy only carries a problem.
const linksOf = ({ links }) => links.filter((row) => row.link).sort((a, b) => Boolean(b.problem) - Boolean(a.problem));

export const regionSummary = ({ regions }) => linksOf(regions).length === 0 ? []
  : [card("Regions", link("regions", {}, "Show all"), table(COLUMNS, linksOf(regions).slice(0, OVERVIEW_ROWS)))];

export function regionPage({ regions }) {
  const none = !regions.answered && regions.globalTables ? "Their state is not known at the moment." : "There are no global tables.";
  return card("Regions", regions.name && quiet(`This is ${visible(regions.name)}. Peers: ${visible(regions.peers.join(", ")) || "none"}`),
    table([...COLUMNS, ["Tombstones", (row) => count(row.tombstones), "number"],
      ["Counters", (row) => visible(row.counters.join(", ")) || NONE], ["Problem", (row) => visible(row.problem) || NONE, "prose"],
    ], linksOf(regions), none),
    el("footer", quiet("Each line is a link into this region. A conflict is a write that lost to one that had not seen it.")),
    ...regions.comparisons?.length ? [table(COMPARISON_COLUMNS, regions.comparisons)] : []);
}
