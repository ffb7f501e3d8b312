// Deletions of many items return whole, their counts are true, and a file gives back what was downloaded.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { choose, type } from "../person.js";
import { DIGITS, byId, closed, download, fastpath, field, justBefore, loseAnswer, page, picture, press, put, refused, search, sees, stored,
  upload, visit } from "./driver.js";

const TEXTS = ["", " ", "007", "true", "5", "1,234", "=1+1", "+49", "'a", "null", '{"a": 1}', '"q"', "a,b;c\r\nd", "<<1>>", "mixed",
  "mixed:S", "(2 rows)", ":--"].map((S) => ({ S }));
const OTHERS = [{ N: "5" }, { N: `-${DIGITS}` }, { BOOL: true }, { NULL: true }, { B: "" }, { B: "+/8=" }, { SS: ["a"] }, { NS: ["1", "2"] },
  { BS: ["AP8="] }, { M: { N: { S: "7" } } }, { L: [{ S: "a\n b" }, { B: "AP8=" }] }, { M: { a: { NULL: true }, "fastpath:B": { S: "x" } } }];
// Each value is alone in one column, and among all others in another.
const AWKWARD = [...TEXTS, ...OTHERS].map((value, n) => ({ id: { S: `-${n}` }, [`own${n}`]: value, mixed: value, " =odd:N": { S: "x" } }));
const numbered = (length, more = () => ({})) => Array.from({ length }, (_, n) => ({ id: { S: `k${n}` }, ...more(n) }));

async function fresh(table, items, options = "") {
  fastpath(`table create ${table} --partition-key id:S${options}`);
  put(table, ...items);
  await search(table);
}

async function deleteMatches(length) {
  await press("Delete matches");
  await press(`Delete ${length} items`);
  await closed();
}

export const undoSteps = {
  async "a deletion is repeated after its undo, although an answer was lost"() {
    await fresh("again", numbered(4));
    await press("Delete matches");
    await loseAnswer("DeleteItem");
    await press("Delete 4 items");
    await refused("may or may not");
    await press("Cancel");
    await press("Undo");
    await sees("#notice", "Put back 4 of 4");
    await deleteMatches(4);
    await sees(".undo", "Deleted 4 of 4");
    assert.deepEqual(stored("again"), []);
    await press("Dismiss");
    fastpath("table delete again");
  },
  async "changes of one item are undone in reverse order"() {
    const items = numbered(1, () => ({ a: { N: "1" }, b: { S: "x" } }));
    await fresh("steps", items);
    const states = [items];
    for (const text of ['{"id": "k0", "a": 2.50, "c": <<2, 1>>}', '{"id": "k0", "a": 3, "b": "y"}', null]) {
      await press("k0");
      if (text) await type(field("Attributes"), text);
      for (const name of text ? ["Save"] : ["Delete", "Delete item"]) await press(name);
      await closed();
      states.push(stored("steps"));
    }
    await page.locator(".undo .row").last().getByRole("button", { name: "Undo" }).click();
    await refused("was deleted since your edit");
    await press("Close");
    for (const left of [2, 1, 0]) {
      await press("Undo");
      await page.locator(".undo .row").nth(left).waitFor({ state: "detached" });
      assert.deepEqual(stored("steps"), states[left]);
    }
    fastpath("table delete steps");
  },
  async "the deletions in a table that is gone can be dismissed"() {
    await fresh("gone", numbered(2));
    await deleteMatches(2);
    fastpath("table delete gone");
    await visit("tables");
    const line = page.locator(".undo .row", { hasText: "gone: Deleted 2 of 2" });
    await line.waitFor();
    await picture("deletions");
    await line.getByRole("button", { name: "Dismiss" }).click();
    await visit("tables", { name: "o" });
    assert.equal(await line.count(), 0);
  },
  async "items that cannot return are named first, and a refused one stops no other"() {
    const people = numbered(40, (n) => ({ email: n % 10 ? { S: `${n}@a` } : { NULL: true } }));
    await fresh("people", people);
    fastpath("table add-index people by_email --partition-key email:S");
    await press("Delete matches");
    await sees("dialog .warn", /4 of them stay, since an undo could not.*k30.*by_email/);
    await picture("irreversible");
    await press("Delete 36 items");
    await press("Undo");
    await sees("#notice", "Put back 36 of 36");
    assert.deepEqual(byId(stored("people")), byId(people));
    await press("Delete matches");
    await field("Delete these too, for good").check();
    await press("Delete 40 items");
    await press("Undo");
    await sees(".undo", /Put back 36 of 40 items. 4 refused.*k30/);
    await press("Dismiss");
    await upload(people.map((item) => JSON.stringify({ ...item, id: { S: `new ${item.id.S}` } })).join("\n"));
    await press("Add items");
    await refused(/Added 36 of 40 items. 4 refused.*line 1, line 11, line 21, line 31/);
    assert.equal(stored("people").length, 72);
    await press("Cancel");
    fastpath("table delete people");
  },
  async "the undo and an edit outlast a revoked key, and signing out asks"() {
    await fresh("kept", numbered(3));
    await deleteMatches(3);
    await page.click("#sign-out");
    await sees("dialog", "discards the undo");
    await press("Cancel");
    const signInAgain = async (line) => {
      await sees("dialog", "Sign in again");
      await picture("sign-in-again");
      await type(field("Access key ID"), line.trim());
      await press("Sign in");
    };
    await page.route("**/console/api", (route) => route.fulfill({ status: 400, json: { __type: "UnrecognizedClientException" } }), { times: 1 });
    await press("Undo");
    await signInAgain(fastpath("key create brief --read kept --write kept"));
    await press("Add item");
    await type(field("Attributes"), '{"id": "typed"}');
    fastpath("key revoke brief");
    while (await page.evaluate(() => import("/console/api.js").then(({ call }) => call("ListTables")).then(() => true, (e) => !e.badKey)));
    await press("Add");
    await signInAgain(readFileSync(process.env.FASTPATH_KEY_FILE, "utf8"));
    await press("Add");
    await closed();
    await press("Undo");
    await sees("#notice", "Put back 3 of 3");
    assert.equal(stored("kept").length, 4);
    fastpath("table delete kept");
  },
  async "large items go one by one, and again if the node is busy"() {
    await fresh("large", []);
    let [open, most, calls] = [0, 0, 0];
    await page.route("**/console/api", async (route) => {
      if (!route.request().headers()["x-amz-target"].endsWith(".PutItem")) return route.continue();
      if (++calls === 2) return route.fulfill({ status: 503, contentType: "text/plain", body: "too many large calls of the console\n" });
      most = Math.max(most, ++open);
      const response = await route.fetch();
      open--;
      return route.fulfill({ response });
    });
    await upload(numbered(7, () => ({ text: { S: "x".repeat(70000) } })).map((item) => JSON.stringify(item)).join("\n"));
    await press("Add items");
    await sees("#notice", "Added 7 of 7");
    assert.deepEqual([most, stored("large").length], [1, 7]);
    fastpath("table delete large");
  },
  async "a filter that would pass all items by mistake is refused"() {
    await fresh("flags", numbered(3, () => ({ old: { BOOL: true }, kind: { S: "a" } })), " --global-index by_kind=kind:S --keys-only by_kind");
    await visit("items", { table: "flags", index: "by_kind", filters: JSON.stringify([{ name: "old", is: "MISSING", value: "" }]) });
    await sees("#problem", "does not hold old");
    await search("flags", ["knid", "NE", "a"]);
    await press("Delete matches");
    await refused("No examined item has knid");
  },
  async "emptying a table counts only its own deletions"() {
    await visit("settings", { table: "flags" });
    await press("Empty table");
    await type(field("Type the table's name to confirm"), "flags");
    await justBefore("DeleteItem", (route) => fastpath(`--typed item delete flags --key ${JSON.stringify(route.request().postDataJSON().Key)}`));
    await press("Empty table");
    await sees("body", "Deleted 2 items from flags");
    await closed();
    fastpath("table delete flags");
  },
  async "CSV gives back every value, also between the page and the command line"() {
    await fresh("source", AWKWARD);
    const files = [await download("csv"), fastpath("export --quiet source --format csv")];
    for (const text of files) {
      await fresh("copy", []);
      await upload(text);
      await press("Add items");
      await sees("#notice", `Added ${AWKWARD.length} of`);
      assert.deepEqual(byId(stored("copy")), byId(AWKWARD));
      fastpath("table delete copy");
    }
    await fresh("copy", []);
    fastpath("import copy", files[0]);
    assert.deepEqual(byId(stored("copy")), byId(AWKWARD));
    await upload("id,n\na,1\nb,2\nTotal,3\n");
    await press("Add items");
    await refused("Row 4 seems only to total");
    await choose(field("The row of totals"), "skip");
    await press("Add items");
    await sees("#notice", "Added 2 of 2");
    for (const table of ["source", "copy"]) fastpath(`table delete ${table}`);
  },
};
