// Asks for the cluster's state, and adds up what the nodes say.
import { call, nowMs } from "./api.js";
import { readAttention } from "./attention.js";
import { plural } from "./format.js";
import { addRates } from "./rates.js";

const HISTORY_POINTS = 60;
const BURST_MS = 1000;
const SETTLING_MS = 500;
const BEHIND_MS = 10000;
const OPERATORS_REQUESTS = ["admin", "map", "table", "unknown"];
const history = [];

const sum = (rows, field) => rows.reduce((total, row) => total + (row[field] ?? 0), 0);

function judge(group) {
  const sound = group.replicas.filter((replica) => !replica.failure && !replica.forgotten);
  const working = group.voters.filter((voter) => sound.some((replica) => replica.node === voter));
  const [leader] = sound.filter((replica) => replica.role === "leader").sort((a, b) => b.term - a.term);
  const cutOff = sound.some((replica) => replica.role === "candidate" && working.includes(replica.node));
  // A new leader takes a silent follower's log for empty, so that lag means nothing.
  const followers = leader?.followers.filter((follower) => working.includes(follower.node)) ?? [];
  const [tone, state] = 2 * working.length <= group.voters.length ? ["bad", "no majority"]
    : !leader ? ["bad", "no leader"]
    : cutOff ? ["warn", "a replica is cut off"]
    : working.length < group.voters.length ? ["warn", "lacks a replica"]
    : followers.some((follower) => follower.lagMs >= BEHIND_MS) ? ["warn", "a replica is behind"] : ["good", "healthy"];
  return { ...group, working, leader, followers, tone, state };
}

// Similar slow requests that ended together become one row, with the longest time.
function inBursts(requests) {
  const bursts = [];
  const latest = new Map();
  for (const request of requests.sort((a, b) => a.ageMs - b.ageMs)) {
    const kind = JSON.stringify([request.node, request.group, request.operation, request.table, request.outcome]);
    const burst = latest.get(kind);
    if (burst && request.ageMs - burst.ageMs < BURST_MS) {
      Object.assign(burst, { times: burst.times + 1, tookMs: Math.max(burst.tookMs, request.tookMs) });
    } else {
      bursts.push({ ...request, times: 1 });
      latest.set(kind, bursts.at(-1));
    }
  }
  return bursts;
}

// Interpolates within the histogram's bucket, as Prometheus does.
function percentileMs({ firstBoundUs, counts, requests }, share) {
  let rank = share * requests;
  const bucket = counts.findIndex((counted) => (rank -= counted) <= 0);
  const high = firstBoundUs * 2 ** bucket;
  const low = bucket === 0 ? 0 : high / 2;
  return (bucket === counts.length - 1 ? low : high + (high - low) * rank / counts[bucket]) / 1000;
}

// One row for each operation of applications, over all nodes, the most frequent first.
function percentiles(latencies) {
  const merged = new Map();
  for (const latency of latencies.filter((row) => !OPERATORS_REQUESTS.includes(row.operation))) {
    const counts = latency.counts.map((counted, bucket) => counted + (merged.get(latency.operation)?.counts[bucket] ?? 0));
    merged.set(latency.operation, { ...latency, counts, requests: counts.reduce((a, b) => a + b) });
  }
  return [...merged.values()].sort((a, b) => b.requests - a.requests).map((row) =>
    ({ ...row, p50: percentileMs(row, 0.5), p99: percentileMs(row, 0.99), p999: percentileMs(row, 0.999) }));
}

// As in `fastpath cluster status`: an election gets a moment to end before it is a warning.
async function describeCluster() {
  const look = () => call("DescribeCluster", {}, "FastpathConsole");
  const first = await look();
  return first.unsettled ? new Promise((resolve) => setTimeout(resolve, SETTLING_MS)).then(look) : first;
}

// Empty if every group can take writes.
/** @param {{ groups: object[] }} cluster @returns {string} */
export function outageOf({ groups }) {
  const lost = groups.filter(({ tone }) => tone === "bad").length;
  return lost > 0 ? `${plural(lost, "group")} cannot take writes` : "";
}

export async function survey() {
  const atMs = nowMs();
  const [cluster, { findings }] = await Promise.all([describeCluster(), readAttention()]);
  const { nodes } = cluster;
  const ofAllNodes = (list) => nodes.flatMap((node) => node[list].map((row) => ({ ...row, node: node.id })));
  const groups = new Map(cluster.groups.map((group) => [group.id, { ...group, replicas: [] }]));
  for (const replica of ofAllNodes("replicas")) groups.get(replica.group).replicas.push(replica);
  const keys = addRates(nodes, groups);
  // Load and sizes come from meta's leader. Without one they are unknown, not 0.
  const known = nodes.some((node) => node.state);
  const total = known ? { reads: sum(nodes, "reads"), writes: sum(nodes, "writes"), bytes: sum(nodes, "bytes") } : {};
  if (known && history.push(total) > HISTORY_POINTS) history.shift();
  const slow = inBursts(ofAllNodes("slow"));
  const latencies = percentiles(ofAllNodes("latencies"));
  return { ...cluster, atMs, findings, groups: [...groups.values()].map(judge), keys, slow, latencies, total, history };
}
