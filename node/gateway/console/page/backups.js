// The page of the backups that DynamoDB's API has made, the restores, and each table's window of point-in-time recovery.
import { ageSuffix } from "./age.js";
import { call, nowMs } from "./api.js";
import { createBackup, deleteBackup, readWindow, restoreBackup, restoreToTime } from "./backup_dialogs.js";
import { badge, button, card, el, empty, link, quiet, table, update } from "./dom.js";
import { NONE, bytes, count, duration, plural, utc, visible } from "./format.js";
import { allNames } from "./tables.js";

const PAGE_ROWS = 25;
const BEHIND_MS = 120000;
const NO_WORK = { backups: [], restores: [] };
const LISTS_LAST_MS = 30000; // Listing backups checks their files, which may be in S3. Only the progress is read more often.

// One table may fail, for example if it was just deleted.
export const windowOf = (TableName) =>
  readWindow(TableName).then((found) => ({ TableName, ...found }), (error) => ({ TableName, error }));

export function recoveryOf({ error, PointInTimeRecoveryStatus: status, LatestRestorableDateTime: latest }) {
  if (error) return error.denied ? badge("plain", "no rights") : badge("bad", error.message);
  if (status !== "ENABLED") return badge("plain", "off");
  if (latest === undefined) return badge("warn", "nothing to restore yet");
  const ageMs = nowMs() - 1000 * latest;
  return ageMs > BEHIND_MS ? badge("bad", `${duration(ageMs)} behind`) : badge("good", "on");
}

// A refresh keeps an equal button with its old handler. So the label must name all that the handler depends on.
const action = (text, subject, click) => Object.assign(button(text, click, ".link"), { ariaLabel: `${text}: ${subject}` });
const bar = (value, max) => el("progress", { value, max, ariaLabel: "Progress" });
const idOf = (backup) => backup.BackupArn.split("/").at(-1);

// Only a key that may list backups may restore.
function windowCard(shown, { names, windows, backups: listed }, from, after) {
  const restore = ({ TableName: name, LatestRestorableDateTime: latest }) => latest !== undefined && !listed.error &&
    action("Restore", name, () => shown.visit.attempt(() => restoreToTime(shown, name)));
  return card("Point-in-time recovery", quiet("A table's settings turn it on"), table([
    ["Table", (row) => link("settings", { table: row.TableName }, row.TableName)], ["Recovery", recoveryOf],
    ["Window", ({ RecoveryPeriodInDays: days }) => days ? plural(days, "day") : NONE],
    ["Earliest time (UTC)", (row) => utc(row.EarliestRestorableDateTime)],
    ["Latest time (UTC)", (row) => utc(row.LatestRestorableDateTime)], ["", restore, "actions"],
  ], windows, "There are no tables yet."),
  el("footer", el("span.quiet", el("code", "fastpath backup windows"), " also lists the gaps in a window."),
    from > 0 && link("backups", { after, from: Math.max(0, from - PAGE_ROWS) }, "Previous"),
    from + PAGE_ROWS < names.length && link("backups", { after, from: from + PAGE_ROWS }, "Next")));
}

// DynamoDB's API calls a backup that has failed DELETED, and lists none that a user has deleted.
function backupState({ BackupStatus: status }, { failure, items, expected, reportedAt } = {}) {
  if (status === "AVAILABLE") return badge("good", "available");
  if (status === "DELETED") return [badge("bad", "failed"), visible(failure ?? "") || "It is incomplete, or its files cannot be read."];
  const progress = expected > items ? [bar(items, expected), ` ${count(items)} of about ${plural(expected, "item")}`]
    : [plural(items, "item")];
  return [badge("warn", "creating"), ...items === undefined ? [] : [...progress, ageSuffix(reportedAt)]];
}

function backupCard(shown, { BackupSummaries: rows, LastEvaluatedBackupArn: last, error }, work, from, after) {
  if (error) {
    return card("Backups", null,
      empty(error.denied ? "This access key may not list backups. It needs the right --cluster admin." : error.message));
  }
  const actions = (row) => [row.BackupStatus === "AVAILABLE" && action("Restore", `backup ${idOf(row)}`, () => restoreBackup(shown, row)),
    row.BackupStatus !== "CREATING" && row.BackupType === "USER" &&
      action("Delete", `backup ${idOf(row)}`, () => deleteBackup(shown, row))];
  return card("Backups", button("Back up a table", () => shown.visit.attempt(() => createBackup(shown)), ".primary"), table([
    ["Backup", (row) => row.BackupType === "USER" ? row.BackupName : quiet(`Deleted table, kept until ${utc(row.BackupExpiryDateTime)}`)],
    ["Table", (row) => row.TableName], ["State", (row) => backupState(row, work.find(({ arn }) => arn === row.BackupArn))],
    ["Moment (UTC)", (row) => utc(row.BackupCreationDateTime)], ["Id", (row) => el("code", idOf(row))],
    ["Size", (row) => row.BackupStatus === "CREATING" ? NONE : bytes(row.BackupSizeBytes), "number"], ["", actions, "actions"],
  ], rows, "There are no backups."),
  el("footer", el("span.quiet", el("code", "fastpath backup create"), " saves all tables at one moment. It has its own list."),
    after && link("backups", { from }, "Newest"), last && link("backups", { from, after: last }, "Older")));
}

function restoreProgress({ state, items, percent, reportedAt, failure }) {
  if (state === "restored") return items > 0 ? plural(items, "item") : NONE;
  if (state === "waiting") return "Its node has stopped. A node will begin it again.";
  if (state === "failed") return visible(failure);
  return [bar(percent, 100), ` ${percent} %, ${plural(items, "item")}${ageSuffix(reportedAt)}`,
    failure && `. The last try has failed: ${visible(failure)}`];
}

const restoreCard = (restores) => card("Restores", quiet("Those under way, and those of the last hour"), table([
  ["New table", ({ table: name, state }) => link(state === "restored" ? "items" : "settings", { table: name }, name)],
  ["From", (row) => row.source], ["As of (UTC)", (row) => utc(row.moment)],
  ["State", ({ state }) => badge({ restored: "good", failed: "bad" }[state] ?? "warn", state)], ["Progress", restoreProgress, "prose"],
], restores), restores.some(({ state }) => state !== "restored") &&
  el("footer", quiet("A restore goes on without this page, and is tried again after a failure. To give up, delete its new table.")));

const orError = (error) => error.badKey ? Promise.reject(error) : { error };

async function readLists(from, after) {
  const atMs = nowMs();
  const names = await allNames();
  const [listed, ...all] = await Promise.all([
    call("ListBackups", { BackupType: "ALL", Limit: PAGE_ROWS, ExclusiveStartBackupArn: after || undefined }).catch(orError),
    ...names.slice(from, from + PAGE_ROWS).map(windowOf)]);
  return { atMs, names, backups: listed, windows: all };
}

// `sizes` keeps the estimate of each running backup's table, since every group must measure it.
async function readWork(sizes) {
  const work = await call("DescribeBackupWork", {}, "FastpathConsole");
  for (const backup of work.backups.filter(({ running }) => running)) {
    sizes[backup.arn] ??= await call("DescribeTable", { TableName: backup.table }).then(({ Table }) => Table.ItemCount, () => 0);
    backup.expected = sizes[backup.arn];
  }
  return work;
}

// The lists change when this does.
const statesOf = (work) =>
  JSON.stringify([work.backups.map(({ arn, running }) => [arn, running]), work.restores.map(({ state }) => state)]);

export async function backups({ from = 0, after = "" }, visit) {
  const [content, first, sizes] = [el("div.stack"), Math.max(0, Math.trunc(from) || 0), {}];
  let [known, loads] = [undefined, 0];
  const load = async (all = true) => {
    const number = ++loads;
    // The list of backups shows the same failure, and the next refresh reports any other. Each refresh proves that the node answers.
    const work = !all && known.lists.backups.error ? await call("ListTables", { Limit: 1 }).then(() => NO_WORK)
      : await readWork(sizes).catch((error) => all ? NO_WORK : Promise.reject(error));
    const keepsLists = !all && statesOf(work) === statesOf(known.work) && nowMs() - known.lists.atMs < LISTS_LAST_MS;
    const lists = keepsLists ? known.lists : await readLists(first, after);
    if (number !== loads) return;
    known = { work, lists };
    const shown = { visit, load };
    update(content, el("div", backupCard(shown, lists.backups, work.backups, first, after),
      work.restores.length > 0 && restoreCard(work.restores), windowCard(shown, lists, first, after)));
    visit.date(lists.atMs, () => visit.attempt(load));
  };
  await load();
  visit.repeat(() => load(false));
  return content;
}
