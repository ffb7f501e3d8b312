// Filters on paths, and the actions on all matches: count, download, upload, delete and undo.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { choose, type } from "../person.js";
import { DIGITS, byId, closed, column, control, download, fastpath, field, justBefore, loseAnswer, page, picture, press, put, refused,
  search, sees, stored, upload, visit } from "./driver.js";

const sale = (i) => ({ id: { S: `c${i}` }, total: { N: `${10 * i}` }, code: { S: `${i}` }, status: { S: i % 3 ? "open" : "test" },
  address: { M: { city: { S: i % 2 ? "Bonn" : "Köln" } } }, tags: { SS: ["web"] }, seal: { B: "AP8=" } });
const SALES = Array.from({ length: 20 }, (_, i) => sale(i));

// The console names a refusal for a minute.
function exceedBudget(table) {
  for (let tries = 0, problem = ""; !problem.includes("throttled"); tries++) {
    assert.ok(tries < 200, problem);
    try {
      fastpath(`--timeout 1 item put ${table} {"id":"b","text":"${"x".repeat(50000)}"}`);
    } catch (error) {
      problem = error.stderr;
    }
  }
}

export const matchSteps = {
  async "a filter takes a path, and the stored type"() {
    fastpath("table create sales --partition-key id:S --global-index by_status=status:S");
    put("sales", ...SALES);
    await visit("items", { table: "sales" });
    for (const [name, test, value] of [["address.city", "≠", "Bonn"], ["total", "≥", "100"]]) {
      await press("+ Add filter");
      await page.keyboard.type(name);
      await choose(field("Test").last(), test);
      await type(field("Value").last(), value);
    }
    await press("Delete matches");
    await sees("#problem", "Press Find first");
    await press("Count");
    await sees("dialog", "5 of 20 examined items match");
    await page.keyboard.press("Escape");
    await press("Find");
    await sees("footer", "5 items of 20");
    assert.deepEqual((await column(1)).sort(), ["c10", "c12", "c14", "c16", "c18"]);
    await sees("tr", /^c14.*"14".*140$/);
    await picture("matches");
    await press("Count");
    await sees("dialog", /address.city ≠ Bonn, and total ≥ 100.*5 of 20 examined items match/);
    await picture("count");
    await page.keyboard.press("Escape");
    for (const [found, ...filter] of [[1, "code", "EQ", "14"], [19, "total", "NE", "140"], [0, "total", "EQ", '"140"'],
      [2, "total", "BETWEEN", "90", "100"], [20, "seal", "EQ", 'b64"AP8="'], [10, '"address".city', "BEGINS_WITH", "B"]]) {
      await search("sales", filter);
      await sees("footer", `Page 1: ${found} item`);
    }
  },
  async "input that means something else gets a note"() {
    for (const [note, ...filter] of [['Did you mean "total"', "Total", "NE", "5"], ["under Test", "total>=5", "EQ", ""],
      ["total is a number", "total", "GE", "1,000"], ["blanks", "status", "EQ", "open "], ["quotes", "status", "EQ", "'open'"]]) {
      await search("sales", filter);
      await sees(".notes", note);
    }
    await visit("items", { table: "sales", key: "c1" });
    await press("c1");
    await type(field("Attributes"), '{"id": "c1", "n": {"N": "5"}}');
    await sees("dialog .warn", "n looks like DynamoDB JSON");
    await press("Save");
    await refused("n looks like DynamoDB JSON");
    await type(field("Attributes"), '{"id": {"S": "c1"}}');
    await field("DynamoDB JSON").check();
    assert.deepEqual(JSON.parse(await field("Attributes").inputValue()), { id: { S: "c1" } });
    await visit("partiql", { table: "sales" });
    await type(field("Parameters, one for each ?"), '[{"N": "5"}]');
    await press("Run");
    await refused("is a map here");
    await visit("tables");
    await press("Create table");
    await type(field("Partition key"), "id:S");
    await sees(".notes", "part of the name");
    await page.goBack();
    await sees("#notice", "unsaved changes");
    assert.equal(await field("Partition key").inputValue(), "id:S");
  },
  async "a search goes on until it is stopped, or has a page"() {
    fastpath("table create long --partition-key id:S --sort-key n:N");
    put("long", ...Array.from({ length: 2000 }, (_, n) => ({ id: { S: "a" }, n: { N: `${n}` }, late: { BOOL: n >= 1850 } })));
    const parameters = { table: "long", key: "a", filters: JSON.stringify([{ name: "late", is: "EQ", value: "true" }]) };
    await page.route("**/console/api", async (route) => { // After its first call the search gets no further.
      const { ExclusiveStartKey } = route.request().postDataJSON();
      if (!ExclusiveStartKey) return route.continue();
      await page.waitForTimeout(300);
      return route.fulfill({ json: { Items: [], ScannedCount: 0, LastEvaluatedKey: ExclusiveStartKey } });
    });
    await visit("items", parameters);
    await sees("footer", "0 found, 25 examined");
    await picture("searching");
    await press("Stop");
    await sees("footer", "0 items of 25 examined. Stopped");
    await page.unrouteAll({ behavior: "wait" });
    await page.keyboard.press("Enter"); // The focus is on Next.
    const numbers = [];
    for (let number = 2; ; number++) {
      await sees("footer", `Page ${number}`);
      numbers.push(...await column(2));
      if (await control("Next").isDisabled()) break;
      await page.keyboard.press("Enter");
    }
    assert.deepEqual(numbers, Array.from({ length: 150 }, (_, n) => `${1850 + n}`));
    await control("Next").and(page.locator(":focus")).waitFor();
  },
  async "a download loses nothing, and an upload replaces nothing"() {
    put("sales", { id: { S: "odd" }, total: { N: `-${DIGITS}` }, status: { S: '=1+1,"x"\n' } });
    await visit("items", { table: "sales" });
    const lines = await download("jsonl");
    await search("sales", ["total", "LT", "5"]);
    const csv = await download("csv");
    assert.deepEqual(csv.split("\r\n").sort(), ["", 'c0,"{""city"":""Köln""}",0,AP8=,test,"{""fastpath:SS"":[""web""]}",0',
      "id,address:JSON,code:S,seal:B,status:S,tags:JSON,total", `odd,,,,"'=1+1,""x""\n",,-${DIGITS}`]);
    fastpath("table create laptop --partition-key id:S");
    await visit("items", { table: "laptop" });
    await upload(lines);
    await press("Add items");
    await sees("#notice", "Added 21 of 21");
    assert.deepEqual(byId(stored("laptop")), byId(stored("sales")));
    await upload('\ufeffid,zip,n,note\r\n7,01067,1.5,"a,""b""\nc"\r\nc1,1,2,\r\n8,2,,""\r\n');
    await field("Type of zip").waitFor();
    await picture("upload");
    await press("Add items");
    await sees("#notice", "Added 2 of 3 items. The keys of 1 existed");
    assert.deepEqual(byId(stored("laptop").filter(({ id }) => ["7", "8", "c1"].includes(id.S))), [
      { id: { S: "7" }, zip: { S: "01067" }, n: { N: "1.5" }, note: { S: 'a,"b"\nc' } },
      { id: { S: "8" }, zip: { S: "2" }, note: { S: "" } }, sale(1)]);
    await upload('id,m\n7,[]\nc2,"{""city"": <<1>>}"\n');
    await field("Type of m").waitFor();
    fastpath("item delete laptop --key c2");
    await press("Add items");
    await sees("#notice", "Added 1 of 2 items");
    assert.deepEqual(stored("laptop").find(({ id }) => id.S === "c2").m, { M: { city: { NS: ["1"] } } });
    for (const [text, problem] of [["id,n\na,1,2\n", "Row 2"], ["id;n\na;1\n", 'the key "id"'], ['{"id": "a"}', "not DynamoDB JSON"]]) {
      await upload(text);
      await press("Add items");
      await refused(problem);
      await press("Cancel");
    }
    fastpath('item delete sales --key "odd"');
  },
  async "a deletion of matches spares changed items, and its undo spares new ones"() {
    await search("sales", ["status", "EQ", "test"], ["keep", "MISSING"]);
    await press("Delete matches");
    await sees("dialog", "7 of 20 examined items match");
    await picture("delete-matches");
    const changed = [{ ...sale(3), total: { N: "1" } }, { ...sale(6), keep: { BOOL: true } }, { ...sale(9), paid: { N: "1" } }];
    put("sales", ...changed);
    await press("Delete 7 items");
    await sees(".undo", "Deleted 4 of 7 items. Spared 3");
    await picture("undo");
    assert.equal(stored("sales").length, 16);
    put("sales", { id: { S: "c0" } });
    await visit("tables");
    await visit("items", { table: "sales" });
    await press("Undo");
    await sees(".undo", "Put back 3 of 4 items. The keys of the others exist again");
    const kept = [{ id: { S: "c0" } }, ...changed];
    assert.deepEqual(byId(stored("sales")), byId([...kept, ...SALES.filter(({ id }) => !kept.some((item) => item.id.S === id.S))]));
    await press("Dismiss");
    put("sales", ...SALES);
  },
  async "a deletion whose answer was lost can be undone too"() {
    await visit("items", { table: "sales", index: "by_status", key: "test" });
    await press("Delete matches");
    await loseAnswer("DeleteItem");
    await press("Delete 7 items");
    await refused("may or may not");
    await press("Cancel");
    await sees(".undo", "Deleted 5 of 7 items. 1 more may be deleted");
    const [question] = await Promise.all([page.waitForEvent("dialog"), page.evaluate(() => void setTimeout(() => location.reload()))]);
    await question.dismiss();
    await press("Undo");
    await sees("#notice", "Put back 6 of 6");
    assert.deepEqual(byId(stored("sales")), byId(SALES));
  },
  async "an edit and a deletion are undone, unless the item has changed again"() {
    const edit = async () => {
      await press("c1");
      await type(field("Attributes"), '{"id": "c1", "n": 1.50}');
      await press("Save");
      await sees(".undo", "Edited c1");
    };
    await visit("items", { table: "sales", key: "c1" });
    await edit();
    await press("Undo");
    await sees("#notice", "undone");
    await press("c1");
    await press("Delete");
    await press("Delete item");
    await sees(".undo", "Deleted c1");
    await press("Undo");
    await sees("#notice", "Put back 1 of 1");
    assert.deepEqual(byId(stored("sales")), byId(SALES));
    await edit();
    await justBefore("UpdateItem", () => put("sales", { id: { S: "c1" }, n: { N: "2" } }));
    await press("Undo");
    await sees("#problem", "changed again");
    assert.deepEqual(stored("sales").find(({ id }) => id.S === "c1"), { id: { S: "c1" }, n: { N: "2" } });
  },
  async "a TTL and a table's deletion say how many items they destroy"() {
    const nowS = Math.round(Date.now() / 1000);
    const times = [nowS - 60, nowS - 86400, nowS + 86400, 1000 * nowS, 5];
    put("laptop", ...times.map((time, place) => ({ id: { S: `t${place}` }, created: { N: `${time}` } })));
    await visit("settings", { table: "laptop" });
    await press("Turn on: Expiry (TTL)");
    await page.keyboard.type("created\n");
    await refused(/2 of 28 items on 127.* would expire now/);
    await picture("expiry-count");
    assert.equal(stored("laptop").length, 28);
    await press("Turn on");
    await closed();
    while (stored("laptop").length > 26) await page.waitForTimeout(200); // The groups get the setting later, and the dialog counts once.
    await press("Delete table");
    await sees("dialog", /laptop on 127.* has 26 items/);
    await visit("items", { table: "laptop", key: "t2" });
    await press("t2");
    for (const [time, note] of [[nowS - 5, "expires at once"], [1000 * nowS, "never expires"]]) {
      await type(field("Attributes"), `{"id": "t2", "created": ${time}}`);
      await sees("dialog .warn", note);
    }
  },
  async "a throttled table shows on the overview, in the list and above its items"() {
    await visit("overview");
    await sees("[aria-label=Cluster]", "Healthy");
    fastpath("table create tight --partition-key id:S");
    fastpath("table update tight --max-write-units 1 --enforce on");
    exceedBudget("tight");
    await sees("[aria-label=Cluster]", "Needs attention");
    await picture("attention");
    exceedBudget("tight");
    await page.locator("tr", { hasText: /^tightthrottled by the table's budget/ }).getByRole("link", { name: "Budget" }).click();
    await sees("dl > div", /^Capacityenforced/);
    exceedBudget("tight");
    await visit("tables");
    await sees("tr", /^tightneeds attention/);
    await visit("items", { table: "tight" });
    await sees(".banner", "throttled");
    await picture("banner");
    await visit("overview");
    await page.route("**/console/api", (route) => route.abort());
    await sees("[aria-label=Cluster]", "Not known");
  },
  async "the page works below a proxy's path"() {
    const proxy = createServer((asked, answer) => {
      if (!asked.url.startsWith("/ops/db/")) return answer.writeHead(404).end();
      const options = { method: asked.method, headers: { ...asked.headers, "x-forwarded-for": "127.0.0.1" } };
      return asked.pipe(request(`http://${process.env.CONSOLE}${asked.url.slice("/ops/db".length)}`, options,
        (from) => from.pipe(answer.writeHead(from.statusCode, from.headers))));
    });
    await new Promise((resolve) => proxy.listen(0, "127.0.0.1", resolve));
    const place = `127.0.0.1:${proxy.address().port}/ops/db`;
    const tab = await page.context().newPage();
    try {
      await tab.goto(`http://${place}/#items?table=sales`);
      await type(tab.getByLabel("Access key ID"), readFileSync(process.env.FASTPATH_KEY_FILE, "utf8").trim());
      await tab.keyboard.press("Enter");
      await tab.locator("footer", { hasText: "20 items" }).waitFor();
      assert.equal(await tab.title(), `sales · ${place} · Fastpath`);
    } finally {
      await tab.close();
      proxy.close();
      proxy.closeAllConnections();
    }
    for (const table of ["sales", "long", "laptop", "tight"]) fastpath(`table delete ${table}`);
  },
};
