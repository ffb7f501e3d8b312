// No undo, note or count claims more than is true.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type } from "../person.js";
import { ageBy, closed, control, fastpath, field, loseAnswer, page, picture, press, put, refused, reload, search, sees, stored,
  upload, visit } from "./driver.js";

const HOUR_S = 3600;
const nowS = () => Math.round(Date.now() / 1000);
const cart = (id, expires) => ({ id: { S: id }, n: { N: "1" }, ...expires && { expires: { N: `${expires}` } } });

async function open(item) {
  put("carts", item);
  await visit("items", { table: "carts", key: item.id.S });
  await reload(); // It forgets the earlier changes.
  await press(item.id.S);
}

async function save(item) {
  await type(field("Attributes"), JSON.stringify(item));
  await press("Save");
  await closed();
}

async function erase() {
  await press("Delete");
  await press("Delete item");
  await closed();
}

export const claimSteps = {
  async "the undo of an edit that made the item expire offers the item"() {
    fastpath("table create carts --partition-key id:S --ttl expires");
    await open(cart("a"));
    await save({ id: "a", n: 1, expires: nowS() - HOUR_S });
    await press("Undo");
    await refused("has expired or was deleted since your edit");
    await picture("undo-expired");
    await press("Add");
    await closed();
    assert.deepEqual(stored("carts"), [cart("a")]);
  },
  async "no undo or upload counts an item that expires at once"() {
    const expires = nowS() + HOUR_S;
    await open(cart("a", expires));
    await save({ id: "a", n: 1, expires: expires + 9 * HOUR_S });
    put("carts", cart("b", expires));
    await search("carts");
    await press("b");
    await erase();
    await ageBy(2 * HOUR_S);
    await page.locator(".undo .row", { hasText: "Edited" }).getByRole("button", { name: "Undo" }).click();
    await sees("#problem", "would make the item expire");
    await press("Undo");
    await sees(".undo .row", /Put back 0 of 1 item.*b: Expired by expires.*Download them/);
    await upload(JSON.stringify(cart("c", nowS() - HOUR_S)));
    await press("Add items");
    await refused(/Added 0 of 1.*Expired/);
    await press("Cancel");
    assert.deepEqual(stored("carts"), [cart("a", expires + 9 * HOUR_S)]);
  },
  async "the undo of one deletion outlasts a refused key"() {
    await open(cart("a"));
    await erase();
    await sees("footer", "0 items");
    await page.route("**/console/api", (route) => route.fulfill({ status: 400, json: { __type: "UnrecognizedClientException" } }));
    await press("Undo");
    await sees("dialog", "Sign in again");
    await type(field("Access key ID"), readFileSync(process.env.FASTPATH_KEY_FILE, "utf8").trim());
    await page.unrouteAll({ behavior: "wait" });
    await press("Sign in");
    await press("Undo");
    await sees("#notice", "Put back 1 of 1");
  },
  async "after a lost answer, a deletion of matches has one count, and searches again"() {
    put("carts", ...[..."abcdefgh"].map((id) => cart(id)));
    await search("carts");
    await press("Delete matches");
    const place = await control("Delete 8 items").boundingBox();
    await ageBy(70);
    await sees("dialog .age", "min old");
    assert.deepEqual(await control("Delete 8 items").boundingBox(), place); // The note moves nothing.
    await loseAnswer("DeleteItem");
    await press("Delete 8 items");
    await refused("may or may not");
    for (const part of ["dialog", ".undo"]) await sees(part, "Deleted 5 of 8 items. 1 more may be deleted.");
    await picture("search-again");
    await press("Search again");
    await sees("dialog", "2 of 2 examined");
    await press("Cancel");
    await press("Dismiss");
    await reload();
  },
  async "each reading of the grid renews its age, and Refresh keeps what was typed"() {
    put("carts", ...Array.from({ length: 30 }, (_, n) => cart(`k${n}`)));
    await search("carts");
    await type(field("Partition key: id"), "half");
    const age = page.locator("#age", { hasText: "min old" });
    for (const name of ["Next", "Refresh"]) {
      await ageBy(70);
      await age.waitFor();
      await press(name);
      await age.waitFor({ state: "detached" });
      await sees("footer", "Page 2");
    }
    assert.equal(await field("Partition key: id").inputValue(), "half");
    await visit("tables");
    await type(field("Find a table"), "half");
    await ageBy(70);
    await age.waitFor();
    await press("Refresh");
    await age.waitFor({ state: "detached" });
    assert.equal(await field("Find a table").inputValue(), "half");
  },
  async "an open editor changes nothing in another table of the same name"() {
    await open(cart("a"));
    await type(field("Attributes"), '{"id": "a", "n": 2}');
    fastpath("table delete carts");
    fastpath("table create carts --partition-key id:S");
    put("carts", cart("a"));
    for (const names of [["Save"], ["Delete", "Delete item"]]) {
      for (const name of names) await press(name);
      await page.locator("dialog:only-of-type form:not([aria-busy]) .problem", { hasText: "Another table has this name" }).waitFor();
    }
    assert.deepEqual(stored("carts"), [cart("a")]);
    await press("Close");
    fastpath("table delete carts");
  },
};
