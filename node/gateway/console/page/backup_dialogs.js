// The dialogs that make, restore and delete backups. `shown` has the visit, and `load()`, which reads the page again.
import { call, nowMs } from "./api.js";
import { ask, askByName } from "./dialog.js";
import { el, listen, quiet } from "./dom.js";
import { choice, resourceNameField, textField } from "./fields.js";
import { duration, utc } from "./format.js";
import { allNames } from "./tables.js";
import { write } from "./write.js";

/** @typedef {{ visit: object, load: () => Promise<void> }} Shown */

const TIME = /^(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d)(:\d\d)? ?(Z|UTC)?$/;
const OUTSIDE_WINDOW = /.* is not between EarliestRestorableDateTime (.*)T(.*)Z and LatestRestorableDateTime (.*)T(.*)Z/;

/** @param {Shown} shown @param {string} operation @param {object} parameters @param {string} notice @returns {Promise<void>} */
async function begin({ visit, load }, operation, parameters, notice) {
  await write(operation, parameters);
  visit.tell(notice);
  visit.attempt(load);
}

/** @param {Shown} shown @returns {Promise<void>} */
export async function createBackup(shown) {
  const names = await allNames();
  if (names.length === 0) throw new Error("There are no tables yet.");
  if (!shown.visit.current() || document.querySelector("dialog")) return;
  const table = choice("Table", names.map((name) => [name, name]));
  const name = resourceNameField("Backup name", `manual-${utc(nowMs() / 1000).replace(" ", "-").replaceAll(":", "")}`);
  const parts = [table, name, quiet("The backup has the table as it is at this moment. The table stays in use.")];
  ask(shown.visit, { title: "Back up a table", action: "Back up" }, parts,
    async () => begin(shown, "CreateBackup", { TableName: table.read(), BackupName: name.read() }, `The backup of ${table.read()} has begun.`));
}

/** @param {Shown} shown @param {object} backup @returns {void} */
export function deleteBackup(shown, { BackupName: name, BackupArn, TableName, BackupCreationDateTime: moment }) {
  const warning = `It has ${TableName} as of ${utc(moment)} UTC. Its files are deleted for good.`;
  askByName(shown.visit, { kind: "backup", name, warning },
    () => begin(shown, "DeleteBackup", { BackupArn }, `Deleted the backup ${name}.`));
}

// Undefined unless the text is a time that exists.
/** @param {string} text @returns {number | undefined} */
function secondsOf(text) {
  const [, day, minute, second = ":00"] = TIME.exec(text.trim()) ?? [];
  const seconds = Date.parse(`${day}T${minute}${second}Z`) / 1000;
  return Number.isFinite(seconds) && utc(seconds) === `${day} ${minute}${second}` ? seconds : undefined;
}

// It reads as seconds since 1970. Its note shows a time that was meant in another zone.
/** @param {number} latest @returns {HTMLElement} */
function timeField(latest) {
  const [field, note] = [textField("Time (UTC)", utc(latest), { required: true }), el("span.quiet", { role: "status" })];
  const explain = () => {
    const ms = 1000 * secondsOf(field.read());
    const distance = ms > nowMs() ? "in the future" : `${duration(nowMs() - ms)} ago`;
    note.textContent = Number.isNaN(ms) ? "" : `That is ${distance}: ${new Date(ms).toLocaleString("sv")} in this browser's time zone.`;
  };
  listen(field.input, { input: explain });
  explain();
  const read = () => {
    if (secondsOf(field.read()) === undefined) throw new Error(`That is no time. Write it like ${utc(latest)}.`);
    return secondsOf(field.read());
  };
  return el("div.named", { read }, field, note);
}

// `sourceOf` returns the operation, and its parameters that name the source.
/** @param {Shown} shown @param {string} table @param {Element[]} parts @param {() => [string, object]} sourceOf @returns {void} */
function askToRestore(shown, table, parts, sourceOf) {
  const target = resourceNameField("New table's name", `${table}_restored`);
  const note = quiet("No existing table is changed. The new one gets the items, indexes and capacity, but no expiry, stream, " +
    "recovery or tags. Applications can use it once it is complete.");
  ask(shown.visit, { title: `Restore ${table}`, action: "Restore" }, [...parts, target, note], async () => {
    const [operation, source] = sourceOf();
    await begin(shown, operation, { ...source, TargetTableName: target.read() }, `The restore into ${target.read()} has begun.`)
      .catch((error) => {
        error.message = error.message.replace(OUTSIDE_WINDOW, "That time is outside the window. Choose a second from $1 $2 to $3 $4 UTC.");
        throw error;
      });
  });
}

const toTime = (SourceTableName, RestoreDateTime) => ["RestoreTableToPointInTime", { SourceTableName, RestoreDateTime }];

// The archive of a deleted table is listed as a backup of its last second, and has the earlier times too.
/** @param {Shown} shown @param {object} backup @returns {void} */
export function restoreBackup(shown, { BackupArn, BackupName, BackupType, TableName, BackupCreationDateTime: moment }) {
  const time = BackupType === "SYSTEM" && timeField(moment);
  const words = time ? `The table was deleted just after ${utc(moment)} UTC. You can also choose an earlier time of its window.`
    : `The backup ${BackupName} has the table as of ${utc(moment)} UTC.`;
  askToRestore(shown, TableName, [el("p", words), time], () => {
    if (!time || time.read() === moment) return ["RestoreTableFromBackup", { BackupArn }];
    if (time.read() > moment) throw new Error("The table was deleted before that time."); // Another may have had its name since.
    return toTime(TableName, time.read());
  });
}

/** @param {string} TableName @returns {Promise<object>} */
export const readWindow = async (TableName) =>
  (await call("DescribeContinuousBackups", { TableName })).ContinuousBackupsDescription.PointInTimeRecoveryDescription;

/** @param {Shown} shown @param {string} table @returns {Promise<void>} */
export async function restoreToTime(shown, table) {
  const { EarliestRestorableDateTime: earliest, LatestRestorableDateTime: latest } = await readWindow(table);
  if (latest === undefined) throw new Error(`${table} has no time that can be restored.`);
  if (!shown.visit.current() || document.querySelector("dialog")) return;
  const time = timeField(latest);
  askToRestore(shown, table, [el("p", `Choose a second from ${utc(earliest)} to ${utc(latest)} UTC.`), time],
    () => toTime(table, time.read()));
}
