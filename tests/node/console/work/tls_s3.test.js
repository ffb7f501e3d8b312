// The console of three nodes that take only TLS, and keep their backups in S3. console_test.py starts them.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import { type } from "../person.js";
import { browser, closed, fastpath, field, page, picture, press, put, sees, signIn, stored, visit } from "./driver.js";

const { FASTPATH_KEY_FILE, OTHER_CONSOLE, OTHER_PID } = process.env;
const KEY = readFileSync(FASTPATH_KEY_FILE, "utf8").trim();
const BILL = { id: { S: "a" }, total: { N: "2" } };
const pressInRow = (hasText, name) => page.locator("tr", { hasText }).getByRole("button", { name }).click();

const steps = {
  async "the overview shows all nodes"() {
    await signIn(KEY);
    await visit("overview");
    for (const node of [1, 2, 3]) await sees("[aria-label=Nodes] tr", new RegExp(`^${node}serving`));
  },
  async "an item is edited"() {
    fastpath("table create bills --partition-key id:S");
    put("bills", { id: BILL.id });
    await visit("items", { table: "bills" });
    await press("a");
    await type(field("Attributes"), '{"id": "a", "total": 2}');
    await press("Save");
    await closed();
  },
  async "a backup goes to S3"() {
    await visit("backups");
    for (const name of ["kept", "dropped"]) {
      await press("Back up a table");
      await type(field("Backup name"), name);
      await press("Back up");
      await sees("tr", new RegExp(`^${name}billsavailable`));
    }
  },
  async "another node restores it, and deletes one"() {
    await page.goto(`https://${OTHER_CONSOLE}/#backups`);
    await type(page.getByLabel("Access key ID"), KEY);
    await press("Sign in");
    await pressInRow(/^kept/, "Restore");
    await press("Restore");
    await sees("[aria-label=Restores] tr", /^bills_restored.*restored1 item/);
    assert.deepEqual(stored("bills_restored"), [BILL]);
    await picture("backups-s3");
    await pressInRow(/^dropped/, "Delete");
    await type(field("Type the backup's name to confirm"), "dropped");
    await press("Delete backup");
    await page.locator("tr", { hasText: /^dropped/ }).waitFor({ state: "detached" });
  },
  async "no backup stays available on the page of a dead node"() {
    process.kill(Number(OTHER_PID), "SIGKILL");
    await sees("tr", /^keptbillswas available/);
    assert.equal(await page.locator(".badge.good").count(), 0);
    await picture("backups-dead");
  },
};

after(() => browser.close());

test("the console with TLS and S3", async () => {
  const wrong = [];
  page.on("pageerror", (error) => wrong.push(error));
  for (const [name, step] of Object.entries(steps)) {
    console.log(name);
    await step().catch(async (error) => assert.fail(`${error.stack}\n${wrong}\n${await page.innerText("body")}`));
  }
  assert.deepEqual(wrong, []);
});
