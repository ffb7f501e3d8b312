// Searches and statements that involve keys, and their refusals.
import assert from "node:assert/strict";
import { type } from "../person.js";
import { column, download, fastpath, field, page, picture, press, put, refused, sees, stored, upload, visit } from "./driver.js";

const PRICES = [{ N: "150" }, { N: "3000" }, { S: "2" }, { S: "3000" }];
const PARTS = PRICES.map((price, n) =>
  ({ shop: { S: "1003" }, no: { N: `${n}` }, rank: { S: `${100 + n}` }, mail: { S: `u${n}@x.org` }, price }));

const find = (parameters, ...filters) => visit("items", { table: "parts", ...parameters,
  filters: JSON.stringify(filters.map(([name, is, value = "", end]) => ({ name, is, type: "", value, end }))) });

async function run(statement) {
  await type(field("Statement"), statement);
  await press("Run");
}

export const keySteps = {
  async "a number is ordered only among numbers"() {
    fastpath("table create parts --partition-key shop:S --sort-key no:N --local-index by_rank=rank:S --keys-only by_rank");
    put("parts", ...PARTS);
    for (const [numbers, ...filter] of [["0", "BETWEEN", "100", "500"], ["01", "GT", "100"], ["23", "GT", '"100"'], ["13", "EQ", "3000"]]) {
      await find({}, ["price", ...filter]);
      await sees("footer", "Page 1");
      assert.equal((await column(2)).join(""), numbers, filter.join(" "));
    }
  },
  async "a filter on the sort key becomes its condition"() {
    await find({ index: "by_rank", key: "1003" }, ["rank", "GE", "102"], ["mail", "EXISTS"]);
    await sees("footer", "Page 1: 2 items");
    assert.equal(await field("Sort key: rank").inputValue(), "102");
    await picture("key-condition");
    await find({ key: "1003" }, ["no", "NE", "1"]);
    await sees("#problem", "no takes only the one test of its own field");
  },
  async "a filter on a local index knows the table's attributes"() {
    await find({ index: "by_rank" }, ["mail", "EQ", "u1@x.org"]);
    await sees("footer", "Page 1: 1 item");
    assert.equal(await page.textContent("form .notes"), "");
  },
  async "a wrong key or name is refused in plain words"() {
    await find({ key: "1003", sort: "many" });
    await sees("#problem", '"many" is not a number');
    await press("Add item");
    await type(field("Attributes"), '{"shop": "a", "no": "many"}');
    await press("Add");
    await refused("The key no needs a number");
    await visit("settings", { table: "parts" });
    await press("Add index");
    await type(field("Index name"), "by mail");
    await type(field("Index partition key"), "mail");
    await press("Add");
    await refused("Index name can have only");
  },
  async "statements show the keys first, and name a missing item"() {
    await visit("partiql");
    await run("SELECT * FROM parts");
    await sees("footer", "Page 1");
    assert.deepEqual(await page.locator("th").allTextContents(), ["shop", "no", "mail", "price", "rank"]);
    await run("UPDATE parts SET n = 1 WHERE shop = 'a' AND \"no\" = 1");
    await refused("No item has this key");
    await run("INSERT INTO parts VALUE {'shop': '1003', 'no': 1}");
    await refused("exists already");
  },
  async "CSV keeps the types of keys for a table with other keys"() {
    await find({});
    const text = await download("csv");
    fastpath("table create by_mail --partition-key mail:S");
    await visit("items", { table: "by_mail" });
    await upload(text);
    await press("Add items");
    await sees("#notice", "Added 4 of 4");
    assert.deepEqual(stored("by_mail").sort((a, b) => a.no.N - b.no.N), PARTS);
  },
  async "an upload reads marks, and takes no structure for data"() {
    await upload('mail,v:JSON\nm,"[{""fastpath:NS"":[""1""]},{""fastpath:B"":""AP8=""},{""fastpath:M"":{""fastpath:B"":1}}]"\n');
    await press("Add items");
    await sees("#notice", "Added 1 of 1");
    assert.deepEqual(stored("by_mail").find(({ v }) => v).v, { L: [{ NS: ["1"] }, { B: "AP8=" }, { M: { "fastpath:B": { N: "1" } } }] });
    for (const [text, problem] of [["mail,n\na,1\nmail,n\nb,2\n", "Row 3 of the file repeats"],
      ['mail,v\na,"[{""S"":""x""}]"\n', "DynamoDB JSON"]]) {
      await upload(text);
      await press("Add items");
      await refused(problem);
      await press("Cancel");
    }
    for (const table of ["parts", "by_mail"]) fastpath(`table delete ${table}`);
  },
};
