// Creating and deleting tables, and their settings. The table `orders` stays for the later steps.
import assert from "node:assert/strict";
import { choose, type } from "../person.js";
import { MARKUP, closed, control, fastpath, field, intercept, page, picture, press, put, refused, sees, stored, visit } from "./driver.js";

const described = (table) => fastpath(`table describe ${table}`);
const names = () => JSON.parse(fastpath("--json table list")).map((table) => table.name);

async function save(action, shown) {
  await press(action);
  await closed();
  if (shown) await sees("dl > div, tr", shown);
  await page.locator(".badge", { hasText: "changing" }).waitFor({ state: "detached" });
}

async function deleteByName(kind, name) {
  await type(field(`Type the ${kind}'s name to confirm`), name);
  await press(`Delete ${kind}`);
}

export const tableSteps = {
  async "a table is created with keys and indexes"() {
    await press("Create table");
    await type(field("Table name"), "no good");
    await type(field("Partition key"), "customer");
    await type(field("Sort key"), "number");
    await choose(field("Sort key's type"), "number");
    await press("+ Add index");
    await type(field("Index name"), "by_stage");
    await type(field("Index partition key"), "stage");
    await choose(field("Projection"), "keys only");
    await press("+ Add index");
    await type(field("Index name").last(), "by_total");
    await choose(field("Kind").last(), "local");
    await type(field("Index sort key").last(), "total");
    await choose(field("Index sort key's type").last(), "number");
    await choose(field("Projection").last(), "INCLUDE");
    await type(field("Attribute").last(), "a,b");
    await press("Create");
    await refused("Table name can have only");
    await type(field("Table name"), "orders");
    await picture("create");
    await control("Create").dblclick();
    await sees("h1", "Tables / orders");
    await page.getByRole("link", { name: "Settings" }).click();
    await sees("dl > div", /^Sort keynumber \(number\)$/);
    await sees("tr", /^by_stageglobalactivestage \(string\)–keys only/);
    await sees("tr", /^by_totallocalactivecustomer \(string\)total \(number\)keys, a,b/);
  },
  async "its settings change"() {
    await press("Turn on: Expiry (TTL)");
    await type(field("Attribute"), "expires at");
    await picture("expiry");
    await save("Turn on", /^Expiry \(TTL\)onexpires at/);
    await press("Turn on: Stream");
    await choose(field("Each record has"), "keys only");
    await picture("stream");
    await save("Turn on", /^Streamonkeys only/);
    await press("Change: Point-in-time recovery");
    await page.getByRole("checkbox").check();
    await type(field("Window in days"), "7");
    await picture("recovery");
    await save("Save", /^Point-in-time recovery.*7 days/);
    await press("Turn on: Deletion protection");
    await picture("protection");
    await save("Turn on", /^Deletion protectionon/);
    await press("Change: Capacity");
    await choose(field("Mode"), "provisioned");
    for (const [place, input] of (await page.locator("dialog input:enabled").all()).entries()) await type(input, `${place + 1}000`);
    await picture("capacity");
    await save("Save", /^Capacitynot enforcedprovisioned: 1,000 read and 2,000 write/);
    await press("Add tag");
    await type(field("Key"), "team");
    await type(field("Value"), "shop");
    await picture("tag");
    await save("Save", /^teamshop/);
    await press("Add index");
    await type(field("Index name"), "by_odd");
    await type(field("Index partition key"), MARKUP);
    await picture("add-index");
    await save("Add", /^by_oddglobalactive<img/);
    await picture("settings");
    for (const part of ["expires at", "by_odd", "team", "recovery_days"]) assert.ok(described("orders").includes(part), described("orders"));
  },
  async "a vector index is listed and deleted"() {
    fastpath("table add-index orders near --vector e --dimensions 3 --distance dot-product --partition-key shop:S --filter size:N");
    await page.reload();
    await sees("tr", /^nearvector: e, 3 dimensions, dot product; filters: sizeactiveshop \(string\)/);
    await page.locator("tr", { hasText: /^nearvector/ }).getByRole("button").click();
    await deleteByName("index", "near");
    await page.locator("tr", { hasText: /^nearvector/ }).waitFor({ state: "detached" });
    await page.locator(".badge", { hasText: "changing" }).waitFor({ state: "detached" });
  },
  async "and change back"() {
    await press("Delete table");
    await sees("#problem", "deletion protection");
    assert.equal(await page.locator("dialog").count(), 0);
    await page.locator("tr", { hasText: "by_odd" }).getByRole("button").click();
    await deleteByName("index", "by_odd");
    await page.locator("tr", { hasText: "by_odd" }).waitFor({ state: "detached" });
    await press("Remove");
    await picture("remove-tag");
    await save("Remove tag");
    await press("Change: Capacity");
    await choose(field("Mode"), "on demand");
    await type(field("Most write units"), "50");
    await save("Save", /^Capacitynot enforcedon demand, at most unlimited read and 50 write/);
    await press("Change: Point-in-time recovery");
    await page.getByRole("checkbox").uncheck();
    await save("Save", /^Point-in-time recoveryoff/);
    for (const setting of ["Stream", "Expiry (TTL)", "Deletion protection"]) {
      await press(`Turn off: ${setting}`);
      await save("Turn off", `${setting}off`);
    }
    for (const part of ["expires at", "by_odd", "team", "recovery_days"]) assert.ok(!described("orders").includes(part), described("orders"));
  },
  async "a table is emptied by its name, unless it is protected"() {
    const empty = (name) => type(field("Type the table's name to confirm"), name).then(() => press("Empty table"));
    fastpath("table create full --partition-key name:B --sort-key \"a.b\":N");
    put("full", ...Array.from({ length: 112 }, (_, n) => ({ name: { B: btoa(n % 9) }, "a.b": { N: `${n}` }, more: { S: "x" } })));
    await visit("settings", { table: "full" });
    await press("Empty table");
    await empty("orders");
    await refused("not the table's name");
    fastpath("table update full --deletion-protection on");
    await empty("full");
    await refused("deletion protection");
    assert.equal(stored("full").length, 112);
    fastpath("table update full --deletion-protection off");
    await intercept("DeleteItem", (route) => route.abort());
    await empty("full");
    await refused("does not answer");
    await picture("empty-table");
    await intercept("DeleteItem", (route) => press("Cancel").then(() => route.continue()));
    await empty("full");
    await sees("body", "Stopped after deleting 6 items");
    assert.equal(stored("full").length, 101);
    await press("Empty table");
    await empty("full");
    await sees("body", "Deleted 101 items from full");
    await closed();
    assert.deepEqual(stored("full"), []);
    fastpath("table delete full");
  },
  async "a table is deleted by its name, but not its successor"() {
    fastpath("table create scrap --partition-key id:S");
    await visit("settings", { table: "scrap" });
    await press("Delete table");
    await deleteByName("table", "orders");
    await refused("not the table's name");
    await picture("delete-table");
    fastpath("table delete scrap");
    fastpath("table create scrap --partition-key id:N");
    await deleteByName("table", "scrap");
    await refused("Another table has this name now");
    assert.deepEqual(names(), ["orders", "scrap"]);
    await visit("settings", { table: "scrap" });
    await press("Delete table");
    await deleteByName("table", "scrap");
    await sees("footer", "1 table.");
    assert.deepEqual(names(), ["orders"]);
  },
};
