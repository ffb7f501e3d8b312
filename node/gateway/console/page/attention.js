// Shows what applications suffer from. The node judges that, as it does for `fastpath cluster status`.
import { call, nowMs } from "./api.js";
import { badge, card, el, link, quiet, table } from "./dom.js";
import { visible } from "./format.js";

/** @typedef {{ kind: string, subject: string, text: string, known: boolean, tables: string[] }} Finding */
/** @typedef {{ findings: Finding[], pairs: any[], sql: any[], error?: Error }} Attention */

// For each kind of finding: the page that helps, and the link's text. Pages of tables need a table.
const HELP = new Map([["pair", ["pair", "Pair"]], ["budget", ["settings", "Budget"]], ["regions", ["regions", "Regions"]],
  ["disk", ["groups", "Groups"]], ["refusals", ["slow", "Slow operations"]], ["mirror", ["items", "Table"]],
  ["consumer", ["settings", "Stream"]]]);

const RECENT_ERROR_MS = 60000; // A daemon repeats an error more often while its cause lasts.

// A daemon reports its last errors for ever. This drops the old ones.
/** @param {Attention} attention @returns {Attention} */
function withRecentErrors({ findings, pairs: all, sql }) {
  const pairs = all.map((pair) => ({ ...pair, errors: pair.errors.filter(({ at }) => nowMs() - 1000 * at < RECENT_ERROR_MS) }));
  return { findings, pairs, sql };
}

/** @param {Error} error @returns {Attention} */
const unknownAttention = (error) => ({
  error, pairs: [], sql: [], findings: [{ kind: "", subject: "applications", text: error.message, known: false, tables: [] }],
});

// Only a refused key makes it fail.
/** @returns {Promise<Attention>} */
export const readAttention = () => call("DescribeAttention", {}, "FastpathConsole")
  .then(withRecentErrors, (error) => error.badKey ? Promise.reject(error) : unknownAttention(error));

/** @param {Attention} attention @param {string} name @returns {Finding[]} */
export const findingsOf = ({ findings }, name) => findings.filter(({ tables }) => tables.includes(name));

/** @param {Finding[]} findings @returns {Element | null} */
export const findingsBadge = (findings) => findings.length === 0 ? null
  : findings.some(({ known }) => known) ? badge("bad", "needs attention") : badge("warn", "not known");

/** @param {Finding} finding @returns {string} */
export const sentenceOf = ({ subject, text, known }) => visible(`${subject}: ${known ? "" : "not known: "}${text}`);

/** @param {Finding} finding @returns {Element | null} */
function helpLink({ kind, tables }) {
  const [page, text] = HELP.get(kind) ?? [];
  if (page !== "settings" && page !== "items") return page ? link(page, {}, text) : null;
  return tables.length > 0 ? link(page, { table: tables[0] }, text) : null;
}

/** @param {Finding[]} findings @returns {Element[]} */
export const attentionList = (findings) => findings.length === 0 ? []
  : [card(findings.some(({ known }) => known) ? "Needs attention" : "Not known", quiet("As applications feel it"), table([
    ["Concerns", ({ subject }) => el("strong", visible(subject)), "subject"],
    ["Trouble", ({ known, text }) => [!known && badge("warn", "not known"), visible(text)], "prose"], ["See", helpLink, "actions"],
  ], findings))];

// It fills itself, so that the page does not wait for it. Its `load` fills it again.
/** @param {string} name @returns {Element} */
export function tableBanner(name) {
  const banner = el("div.problem.banner", { role: "status" });
  const load = () => readAttention().then((attention) => {
    banner.replaceChildren(...findingsOf(attention, name).map((finding) => el("p", sentenceOf(finding), " ", helpLink(finding))));
  }, () => {}); // The page's next call finds the refused key too.
  load();
  return Object.assign(banner, { load });
}
