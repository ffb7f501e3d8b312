// The pages about the cluster. Each turns a survey into elements.
import { attentionList } from "./attention.js";
import { badge, card, el, link, quiet, sparkline, table } from "./dom.js";
import { NONE, briefKey, briefTime, bytes, count, duration, plural, visible } from "./format.js";
import { load } from "./rates.js";
import { regionPage, regionSummary } from "./regions.js";
import { outageOf } from "./survey.js";

const OVERVIEW_ROWS = 5;
const PAGE_ROWS = 100;
const RATES = [["Reads/s", (row) => count(row.reads), "number"], ["Writes/s", (row) => count(row.writes), "number"]];

const groupName = (id) => id === 0 ? "meta" : id;
const busiest = (rows) => Math.max(1, ...rows.map(load));
const MEAN = ["Mean of the last minutes", (row) => count(row.mean), "number"];

function loadColumn(rows) {
  const max = busiest(rows);
  return ["Load", (row) => el("progress", { max, value: load(row), ariaLabel: "Load" })];
}

// The lag of the follower that is furthest behind.
function lag(followers) {
  const [worst] = [...followers].sort((a, b) => b.lagMs - a.lagMs || b.lagEntries - a.lagEntries);
  if (!worst) return NONE;
  if (!worst.lagEntries) return "none";
  return `${count(worst.lagEntries)} ${worst.lagEntries === 1 ? "entry" : "entries"}, ${duration(worst.lagMs)}`;
}

function freeSpace({ freeBytes, diskBytes, full }) {
  if (!diskBytes) return NONE;
  const text = `${bytes(freeBytes)} (${Math.floor(100 * freeBytes / diskBytes)} %)`;
  return full ? badge("bad", `full: ${text}`) : text;
}

const warningsOf = (cluster) => [
  ...cluster.nodes.filter((node) => node.foreign).map((node) => `A node of another cluster answers at the address of node ${node.id}`),
  ...cluster.warnings];

function verdict(cluster) {
  const { nodes, groups, moves, waitsFor, findings } = cluster;
  if (cluster.outdated) return ["warn", "Not known", "The figures below are from the last answer"];
  const having = (tone) => groups.filter((group) => group.tone === tone).length;
  const silent = nodes.filter((node) => !node.answers).length;
  if (outageOf(cluster)) return ["bad", "Unavailable", `${outageOf(cluster)}: see the runbook`];
  if (having("warn")) return ["warn", "Degraded", `A replica is missing or behind in ${plural(having("warn"), "group")}`];
  if (silent) return ["warn", "Degraded", `No answer from ${plural(silent, "node")}`];
  const troubles = warningsOf(cluster).length + findings.filter(({ known }) => known).length;
  if (troubles) return ["warn", "Needs attention", `${plural(troubles, "problem")} below`];
  if (findings.length) return ["warn", "Not known", "The nodes work, but see below"];
  if (moves) return ["good", "Healthy", `${plural(moves, "replica")} to move`];
  return ["good", "Healthy", waitsFor || `${plural(nodes.length, "node")}, every group has a leader`];
}

function tiles(cluster) {
  const tile = (title, figure, below) => el("section.card.tile", { ariaLabel: title }, quiet(title), figure, below);
  const rate = (title, kind) =>
    tile(title, el("strong", count(cluster.total[kind])), sparkline(cluster.history.map((point) => point[kind])));
  const [tone, word, detail] = verdict(cluster);
  return el("div.tiles", tile("Cluster", el(`strong.${tone}`, word), quiet(detail)),
    rate("Reads a second", "reads"), rate("Writes a second", "writes"),
    tile("Stored", el("strong", bytes(cluster.total.bytes)), quiet("All replicas, estimated")));
}

function nodeTable({ nodes, groups }) {
  const followers = groups.flatMap((group) => group.followers);
  const state = ({ answers, state = "SERVING" }) =>
    answers ? badge(state === "SERVING" ? "good" : "warn", state.toLowerCase()) : badge("bad", "no answer");
  return table([
    ["Node", (node) => node.id], ["State", state], ["Address", (node) => el("code", node.address)],
    ["Zone", (node) => node.zone || NONE], ["Host", (node) => node.host || NONE],
    ["Replicas", (node) => groups.filter((group) => group.voters.includes(node.id)).length, "number"],
    ["Leaders", (node) => groups.filter((group) => group.leader?.node === node.id).length, "number"],
    ["Stored", (node) => bytes(node.bytes), "number"], ["Free disk", freeSpace, "number"], ...RATES,
    ["Lag", (node) => lag(followers.filter((follower) => follower.node === node.id)), "number"],
    ["Up for", (node) => node.answers ? duration(node.uptimeMs) : NONE, "number"],
    ["Version", (node) => node.version || NONE, "number"],
  ], nodes, "This node has not joined a cluster yet.");
}

function heatMap({ groups, outdated }) {
  const max = busiest(groups);
  return el("div.heat", groups.map((group) => outdated ? { ...group, tone: "warn", state: "not known" } : group).map((group) => {
    const rate = group.reads === undefined ? "" : `, ${count(load(group))} requests a second`;
    const title = `Group ${groupName(group.id)}: ${group.state}${rate}`;
    const cell = link("groups", {}, { title, className: group.tone === "good" ? "" : group.tone }, groupName(group.id));
    cell.style.setProperty("--heat", (load(group) / max).toFixed(1));
    return cell;
  }));
}

// The browser of items takes no key of several attributes from here.
const keyLink = ({ table: name, index, key }) =>
  link("items", { table: name, ...index && { index }, ...!key.L && { key: Object.values(key)[0] } }, briefKey(key));

const keyTable = (keys, ...more) => table([
  ["Table", (row) => row.index ? `${row.table}/${row.index}` : row.table],
  ["Partition key", keyLink],
  ...RATES, ...more,
], keys, "None of the busiest keys of the last minutes is in a table that you may read.");

const keyLimit = ({ readsAll }) => !readsAll && el("footer", quiet("This list has only the keys that your access key may read."));

const slowTable = (slow, ...more) => table([
  ["Operation", (row) => row.operation.replace("_", " ")], ["Table", (row) => visible(row.table) || NONE], ...more,
  ["Group", (row) => row.group || NONE, "number"], ["Times", (row) => row.times, "number"],
  ["Took", (row) => duration(row.tookMs), "number"], ["When", (row) => `${duration(row.ageMs)} ago`, "number"],
], slow, "No operation has taken 100 ms or more.");

const latencyTable = (latencies) => table([
  ["Operation", (row) => row.operation.replace("_", " ")], ["Requests", (row) => count(row.requests), "number"],
  ["Median", (row) => briefTime(row.p50), "number"], ["99 %", (row) => briefTime(row.p99), "number"],
  ["99.9 %", (row) => briefTime(row.p999), "number"],
], latencies, "No item was read or written in the last minute.");

const warningList = (warnings) => warnings.length === 0 ? []
  : [card("Warnings", quiet("The runbook says what to do"), table([["Warning", (text) => visible(text), "prose"]], warnings))];

const splitList = (notes) => notes.length === 0 ? []
  : [card("Splits", quiet("Groups split by size and heat"), table([["Note", (text) => visible(text), "prose"]], notes))];

export const overview = (cluster) => [
  tiles(cluster),
  ...attentionList(cluster.findings),
  ...warningList(warningsOf(cluster)),
  card("Nodes", quiet(`Cluster ${cluster.id.slice(0, 8)}`), nodeTable(cluster)),
  ...regionSummary(cluster),
  card("Groups", quiet("Stronger colour, more requests"), heatMap(cluster)),
  ...splitList(cluster.splitNotes ?? []),
  card("Latency", quiet("Inside the nodes, with refusals, in the last one or two minutes"), latencyTable(cluster.latencies)),
  el("div.halves",
    card("Hot keys", link("hot", {}, "Show all"), keyTable(cluster.keys.slice(0, OVERVIEW_ROWS)), keyLimit(cluster)),
    card("Slow operations", link("slow", {}, "Show all"), slowTable(cluster.slow.slice(0, OVERVIEW_ROWS)))),
];

export function groups(cluster) {
  const trouble = (replica) => replica ? replica.failure || "being rebuilt" : "no answer";
  const replicas = (group) => group.voters.map((node) => group.working.includes(node) ? badge("plain", node)
    : badge("bad", `${node}: ${trouble(group.replicas.find((replica) => replica.node === node))}`));
  const troubledFirst = ["bad", "warn", "good"].flatMap((tone) => cluster.groups.filter((group) => group.tone === tone));
  return card("Groups", quiet("Requests are those of the last seconds"), table([
    ["Group", (group) => groupName(group.id)], ["State", (group) => badge(group.tone, group.state)],
    ["Leader", (group) => group.leader ? `node ${group.leader.node}` : NONE], ["Replicas on nodes", replicas],
    ["Term", (group) => count(group.leader?.term), "number"], ["Applied", (group) => count(group.leader?.applied), "number"],
    ["Lag", (group) => lag(group.followers), "number"], ...RATES, loadColumn(cluster.groups),
  ], troubledFirst));
}

export const regions = regionPage;

// A refusal is quick, so these two pages would not show it otherwise.
const refusalList = ({ findings }) => attentionList(findings.filter(({ kind }) => kind === "budget" || kind === "refusals"));

export const hot = (cluster) => [...refusalList(cluster), card("Hot keys", quiet("Requests of the last seconds, estimated from samples"),
  keyTable(cluster.keys.slice(0, PAGE_ROWS), MEAN, ["Group", (row) => row.group, "number"], loadColumn(cluster.keys)), keyLimit(cluster))];

export const slow = (cluster) => [...refusalList(cluster), card("Slow operations", quiet("The latest that took a node 100 ms or more"),
  slowTable(cluster.slow.slice(0, PAGE_ROWS),
    ["Outcome", (row) => badge(row.outcome === "OK" ? "plain" : "warn", row.outcome.toLowerCase().replaceAll("_", " "))],
    ["Node", (row) => row.node, "number"]))];
