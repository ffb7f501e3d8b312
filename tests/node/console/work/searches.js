// Filters, indexes and PartiQL.
import assert from "node:assert/strict";
import { choose, type } from "../person.js";
import { DIGITS, MARKUP, ageBy, closed, column, control, field, loseAnswer, page, picture, press, put, refused, reload, sees,
  stored, visit } from "./driver.js";

const order = (i) => ({ customer: { S: ["ada", "grace", "edsger"][i % 3] }, number: { N: `${1000 + i}` }, paid: { BOOL: i % 4 > 0 },
  stage: { S: i % 50 ? "shipped" : "open" }, total: { N: `${19.5 + i}` }, tags: { SS: ["gift", "web"] },
  lines: { L: [{ M: { sku: { S: "lamp-1" }, count: { N: `${1 + i % 3}` } } }] } });
const numbers = (length, passes = () => true) => Array.from({ length }, (_, i) => i).filter(passes).map((i) => `${1000 + i}`);
const counter = () => stored("things").find((item) => item.id.S === "counter").n.N;

async function addFilter(name, test, kind, value) {
  await press("+ Add filter");
  await type(field("Filter attribute").last(), name);
  await choose(field("Test").last(), test);
  if (kind) await choose(field("Type").last(), kind);
  if (kind) await type(field("Value").last(), value);
}

async function allPages(number) {
  const found = [];
  for (let turn = 1; ; turn++) {
    await sees("footer", `Page ${turn}:`);
    found.push(...await column(number));
    if (await control("Next").isDisabled()) return [turn, found.sort()];
    await press("Next");
  }
}

async function run(statement, parameters = "") {
  await type(field("Statement"), statement);
  await type(field("Parameters, one for each ?"), parameters);
  await press("Run");
}

export const searchSteps = {
  async "a filtered scan reads on until it finds something"() {
    put("orders", ...Array.from({ length: 200 }, (_, i) => order(i)));
    await visit("items", { table: "orders" });
    await addFilter("stage", "=", "string", "open");
    await press("Find");
    await sees("footer", "4 items of 200 examined");
    await visit("items", { table: "orders", filters: JSON.stringify([{ name: "paid", is: "EQ", type: "BOOL", value: "false" }]) });
    assert.deepEqual((await allPages(2))[1], numbers(200, (i) => i % 4 === 0));
  },
  async "a query takes a range and filters, which its address keeps"() {
    await type(field("Partition key: customer"), "ada");
    await choose(field("Comparison"), "between");
    await type(field("Sort key: number"), "1010");
    await type(field("and").first(), "1100");
    await addFilter("total", ">", "number", "50");
    await addFilter("refund", "is missing");
    await press("Find");
    await sees("footer", "6 items of 30 examined");
    await reload();
    await sees("footer", "6 items of 30 examined");
    assert.deepEqual(await column(2), ["1036", "1048", "1060", "1072", "1084", "1096"]);
    await picture("filters");
  },
  async "names and values in filters stay text"() {
    await visit("items", { table: "things" });
    await addFilter(MARKUP, "=", "string", MARKUP);
    await addFilter("a.b[0]", "begins with", "string", "do");
    await addFilter('"line\\r\\nbreak"', "exists");
    await addFilter("big", "=", "number", DIGITS);
    await addFilter("#n0 :v0", "does not contain", "string", ":v0) OR (");
    await press("Find");
    await sees("footer", "1 item of");
    await press("Find"); // Now the fields have come from the address.
    await sees("footer", "1 item of");
    assert.deepEqual(await column(1), ["copy"]);
    await visit("items", { table: "things", filters: JSON.stringify([{ name: "id", is: "= :v0 OR", type: "S", value: "" }]) });
    await sees("#problem", "not known");
  },
  async "an item from an index is read whole before it is edited"() {
    await visit("items", { table: "orders", index: "by_stage", key: "open" });
    assert.deepEqual(await page.locator("th").allTextContents(), ["stage", "customer", "number"]);
    await page.locator("tr", { hasText: "1050" }).getByRole("button").click();
    const text = await field("Attributes").inputValue();
    assert.match(text, /lamp-1/);
    await picture("editor");
    await type(field("Attributes"), text.replace("open", "lost"));
    await press("Save");
    await sees("footer", "3 items");
    assert.deepEqual(stored("orders").find((item) => item.number.N === "1050"), { ...order(50), stage: { S: "lost" } });
  },
  async "PartiQL reads page by page"() {
    await page.locator("main").getByRole("link", { name: "PartiQL" }).click();
    assert.equal(await field("Statement").inputValue(), 'SELECT * FROM "orders"');
    await run('-- Ada\nSELECT "number", stage, total FROM orders WHERE customer = ?', '["ada"]');
    await sees("footer", "Page 1:");
    await picture("partiql");
    assert.deepEqual(await allPages(1), [3, numbers(200, (i) => i % 3 === 0)]);
    await run("SELECT FROM");
    await refused(/line 1/i);
    await visit("partiql", { table: 'a" WHERE <img src=x>' });
    assert.equal(await field("Statement").inputValue(), 'SELECT * FROM "a"" WHERE <img src=x>"');
  },
  async "a statement counts once: after a double click, a second click, a lost answer and a reload"() {
    const increment = "UPDATE things SET n = n + 1 WHERE id = 'counter' RETURNING ALL NEW *";
    await visit("partiql");
    await run("INSERT INTO things VALUE {'id': 'counter', 'n': 0, 'text': ?}", JSON.stringify([MARKUP]));
    await sees("#view", "was executed");
    await type(field("Statement"), increment);
    await type(field("Parameters, one for each ?"), "");
    await control("Run").dblclick();
    await sees("td", MARKUP);
    assert.equal(await page.locator("dialog").count(), 0);
    await press("Run");
    await sees("dialog", "Run it again?");
    assert.equal(counter(), "1");
    await loseAnswer("ExecuteStatement");
    await press("Run again");
    await closed();
    await refused("may or may not");
    await reload();
    await press("Run");
    await sees("td", /^2$/);
    assert.equal(counter(), "2");
  },
  async "a repeat that the cluster would no longer recognise is not sent"() {
    await loseAnswer("ExecuteStatement");
    await run("UPDATE things SET n = n + 10 WHERE id = 'counter'");
    await refused("may or may not");
    await ageBy(60);
    await press("Run");
    await refused("too late");
    assert.equal(counter(), "12");
    await reload();
  },
};
