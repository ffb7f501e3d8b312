// Makes, restores and deletes backups, and restores tables to a time.
import assert from "node:assert/strict";
import { readdirSync, rmSync } from "node:fs";
import { choose, type } from "../person.js";
import { byId, closed, fastpath, field, loseAnswer, page, picture, press, put, refused, sees, stored, visit } from "./driver.js";

const ITEMS = Array.from({ length: 30 }, (_, n) => ({ id: { S: `k${n}` }, total: { N: `${n}` } }));
const rowOf = (card, hasText) => page.locator(`[aria-label="${card}"] tr`, { hasText });
const pressIn = (card, text, name) => rowOf(card, text).getByRole("button", { name }).click();
const utc = (ms) => new Date(ms).toISOString().slice(0, 19).replace("T", " ");
let goodMs;

async function restoreAs(name, items) {
  await type(field("New table's name"), name);
  await press("Restore");
  await closed();
  await rowOf("Restores", new RegExp(`^${name}bills.*restored${items.length} items`)).waitFor();
  assert.deepEqual(byId(stored(name)), byId(items));
}

// Loads the page until `row` is there, since the lists are seldom read again.
async function awaitRow(row) {
  for (let tries = 0; await visit("backups").then(() => row()) === false; tries++) {
    assert.ok(tries < 200);
    await page.waitForTimeout(300);
  }
}

const windowReaches = (ms) => awaitRow(async () => {
  const latest = await rowOf("Point-in-time recovery", /^bills(on|nothing)/).locator("td").nth(4).textContent();
  return /^\d/.test(latest) && latest >= utc(ms);
});

export const backupSteps = {
  async "a backup is made once, and restored into a new table"() {
    fastpath("table create bills --partition-key id:S --recovery 7d");
    put("bills", ...ITEMS);
    await visit("backups");
    await press("Back up a table");
    await choose(field("Table"), "bills");
    for (const [name, refusal] of [["before migration", "only the letters"], ["b", "3 to 255 characters"]]) {
      await type(field("Backup name"), name);
      await press("Back up");
      await refused(refusal);
    }
    await type(field("Backup name"), "before_migration");
    await picture("back-up");
    await loseAnswer("CreateBackup");
    await press("Back up");
    await refused("may or may not");
    await press("Back up");
    await rowOf("Backups", /^before_migrationbillsavailable/).waitFor();
    assert.equal(await rowOf("Backups", "before_migration").count(), 1);
    await windowReaches(goodMs = Date.now() + 1000);
    await windowReaches(goodMs + 1000);
    put("bills", { id: { S: "k1" }, total: { N: "-1" } });
    await pressIn("Backups", "before_migration", "Restore");
    await type(field("New table's name"), "bills");
    await press("Restore");
    await refused("already exists");
    await loseAnswer("RestoreTableFromBackup");
    await type(field("New table's name"), "bills_saved");
    await press("Restore");
    await refused("may or may not");
    await restoreAs("bills_saved", ITEMS);
  },
  async "a table is restored to a second, also after its deletion"() {
    await windowReaches(Date.now() + 1000);
    await pressIn("Point-in-time recovery", /^billson/, "Restore");
    for (const [time, refusal] of [["2027-02-30 10:00:00", "That is no time"],
      ["2020-01-01 10:00", /outside the window. Choose a second from [\d-]+ [\d:]+ to/]]) {
      await type(field("Time (UTC)"), time);
      await press("Restore");
      await refused(refusal);
    }
    await type(field("Time (UTC)"), utc(goodMs));
    await picture("restore-to-time");
    await restoreAs("bills_past", ITEMS);
    const last = stored("bills");
    fastpath("table delete bills");
    await awaitRow(async () => await rowOf("Backups", "Deleted table").count() > 0);
    await pressIn("Backups", "Deleted table", "Restore");
    await restoreAs("bills_last", last);
    await pressIn("Backups", "Deleted table", "Restore");
    await type(field("Time (UTC)"), utc(Date.now() + 60000));
    await press("Restore");
    await refused("deleted before that time");
    await type(field("Time (UTC)"), utc(goodMs));
    await restoreAs("bills_early", ITEMS);
    await picture("restored");
  },
  // Real work of this size ends before the page can see it.
  async "work under way shows its progress, and an old report its age"() {
    await page.route("**/console/api", async (route) => {
      const operation = route.request().headers()["x-amz-target"].split(".")[1];
      if (operation !== "DescribeBackupWork" && operation !== "ListBackups") return route.continue();
      const json = await (await route.fetch()).json();
      json.BackupSummaries?.forEach((row) => row.BackupType === "USER" && (row.BackupStatus = "CREATING"));
      json.backups?.forEach((row) => Object.assign(row, { running: true, table: "bills_saved", items: 12, reportedAt: Date.now() / 1000 }));
      Object.assign(json.restores?.[0] ?? {}, { state: "loading", percent: 40, items: 12, reportedAt: Date.now() / 1000 - 120 });
      Object.assign(json.restores?.[1] ?? {}, { state: "failed", failure: "a file is damaged" });
      return route.fulfill({ json });
    });
    await visit("backups");
    await rowOf("Backups", /creating 12 of about 30 items/).waitFor();
    await rowOf("Restores", /^bills_early.*loading 40 %, 12 items \(2[.\d]* min ago\)/).waitFor();
    await rowOf("Restores", /^bills_last.*faileda file is damaged/).waitFor();
    await picture("progress");
    await page.unrouteAll({ behavior: "wait" });
    await rowOf("Backups", /^before_migrationbillsavailable/).waitFor();
  },
  async "a backup without its files is not offered, and is deleted by its name"() {
    const folder = `${process.env.BACKUP_FOLDER}/backups`;
    rmSync(`${folder}/${readdirSync(folder)[0]}/tables/bills/data`, { recursive: true });
    await visit("backups");
    await sees("tr", /^before_migrationbillsfailed.*cannot be read/);
    assert.equal(await rowOf("Backups", "before_migration").getByRole("button", { name: "Restore" }).count(), 0);
    await pressIn("Backups", "before_migration", "Delete");
    await type(field("Type the backup's name to confirm"), "before_migration");
    await press("Delete backup");
    await rowOf("Backups", "before_migration").waitFor({ state: "detached" });
    for (const table of ["saved", "past", "last", "early"]) fastpath(`table delete bills_${table}`);
  },
};
