// The page of the pairs with PostgreSQL: each mapping, each table that is written behind, and each table in SQL. With a
// table, it shows only that one.
import { ageSuffix } from "./age.js";
import { nowMs } from "./api.js";
import { findingsBadge, readAttention, sentenceOf } from "./attention.js";
import { badge, card, el, empty, facts, link, quiet, table, update } from "./dom.js";
import { NONE, count, duration, utc, visible } from "./format.js";
import { tablePage } from "./table_page.js";

const FAR_BEHIND_MS = 30000;
const REMEDY = /\.? What to do: .*/s;
const TONES = new Map([["live", "good"], ["led by Fastpath", "plain"], ["copying", "warn"], ["new", "warn"], ["catching_up", "warn"]]);

const TABLE = ["Table", ({ table: name }) => name ? link("items", { table: name }, name) : NONE];
const LAG = ["Lag", ({ lagMs }) => duration(lagMs), "number"];

const stateBadge = ({ state, lagMs }) => !state ? badge("warn", "not known")
  : lagMs >= FAR_BEHIND_MS ? badge("bad", "behind") : badge(TONES.get(state) ?? "bad", state.replace("_", " "));
const progressOf = ({ state, rows, expected }) => state !== "copying" && state !== "repairing" ? NONE
  : `${count(rows)}${expected > rows ? ` of about ${count(expected)}` : ""} rows`;

const mappingColumns = ({ doubt }) => [
  ["Mapping", (row) => visible(row.name)], TABLE,
  ["State", (row) => doubt && row.state === "live" ? badge("warn", "was live") : stateBadge(row)],
  ["Mode", ({ mode, movingTo }) => [mode || NONE, movingTo && ` → ${movingTo}`]], ["Copied", progressOf],
  ["Verified (UTC)", ({ verified }) => verified ? utc(verified) : "not yet"], LAG,
  ["Differences", (row) => count(row.differences), "number"], ["Set aside", (row) => count(row.aside), "number"],
];

// Write-behind notices a lost PostgreSQL only when it has a row to write.
const owedState = (doubt, { full, failing, waiting }) => full ? "full" : failing ? "failing" : !doubt && waiting !== undefined && "live";

const owedColumns = ({ doubt }) => [
  ["Written behind", TABLE[1]], ["State", (row) => stateBadge({ ...row, state: owedState(doubt, row) })],
  ["Lag", (row) => doubt && !row.waiting ? NONE : duration(row.lagMs), "number"],
  ["Waiting rows", (row) => count(row.waiting), "number"], ["Refused by PostgreSQL", (row) => count(row.aside), "number"],
];

const SQL_COLUMNS = [TABLE, ["State", (row) => stateBadge(row.state === "live" && row.reason ? { state: "failing" } : row)], LAG,
  ["Reason", (row) => visible(row.reason) || NONE, "prose"]];

const moment = (seconds) => `${utc(seconds)} UTC${ageSuffix(seconds)}`;

// An error has its remedy only while its mapping or table is in trouble. The stream's present error is part of the state.
function errorRow({ holder, mappings, owed }, { at, mapping, text }) {
  const lasts = holder && (owed.some((row) => row.failing && mapping === `write_behind:${row.table}`) ||
    mappings.some((row) => row.name === mapping && (row.state !== "live" || row.lagMs >= FAR_BEHIND_MS)));
  return [`Last error${mapping && ` of ${visible(mapping)}`}`, `${moment(at)}: ${visible(lasts ? text : text.replace(REMEDY, ""))}`];
}

const pairCard = (pair) => card(`Pair ${visible(pair.name)}`, pair.doubt && badge("bad", "not following"),
  facts([
    ["Active daemon", visible(pair.holder) || "none"], ["Last report", pair.reportedAt ? moment(pair.reportedAt) : "none"],
    pair.readOnly && ["Read-only mode", badge("warn", pair.readOnly)],
    ...pair.errors.map((error) => errorRow(pair, error)),
  ]),
  table(mappingColumns(pair), pair.mappings, "It has no mappings."), pair.owed.length > 0 && table(owedColumns(pair), pair.owed));

/** @param {import("./attention.js").Attention} attention @param {string} name @returns {import("./attention.js").Attention} */
function partOf({ findings, pairs, sql }, name) {
  const ours = (rows) => rows.filter((row) => row.table === name);
  const shown = pairs.map((pair) => ({ ...pair, mappings: ours(pair.mappings), owed: ours(pair.owed) }))
    .filter((pair) => pair.mappings.length > 0);
  const concerns = ({ tables, known, subject }) =>
    tables.includes(name) || tables.length === 0 && (!known || shown.some((pair) => subject === `pair ${pair.name}`));
  const ownErrors = ({ errors, mappings }) =>
    errors.filter(({ mapping }) => ["", `write_behind:${name}`, ...mappings.map((each) => each.name)].includes(mapping));
  return { findings: findings.filter(concerns), pairs: shown.map((pair) => ({ ...pair, errors: ownErrors(pair) })), sql: ours(sql) };
}

/** @param {import("./attention.js").Attention} attention @param {string | undefined} name @returns {Element[]} */
function pairCards(attention, name) {
  const { findings: all, pairs, sql } = name ? partOf(attention, name) : attention;
  const findings = all.filter(({ kind }) => kind === "pair" || attention.error);
  if (findings.length + pairs.length + sql.length === 0) {
    return [card("State", null, empty(`No pair with PostgreSQL uses this ${name ? "table" : "cluster"}.`))];
  }
  return [
    card("State", findingsBadge(findings) ?? badge("good", "healthy"),
      el("div.problem", findings.map((each) => el("p", sentenceOf(each))))),
    ...pairs.map(pairCard),
    ...sql.length > 0 ? [card("Tables in SQL", quiet("Copies of Fastpath's tables in PostgreSQL"), table(SQL_COLUMNS, sql))] : [],
  ];
}

export async function pair({ table: name }, visit) {
  const content = el("div.stack");
  const refresh = async () => {
    const atMs = nowMs();
    update(content, el("div", pairCards(await readAttention(), name)));
    visit.date(atMs);
  };
  await refresh();
  visit.repeat(refresh);
  return name ? tablePage(name, "pair", content) : content;
}
