// Adding, editing and deleting items, while others change them and answers get lost.
import assert from "node:assert/strict";
import { type } from "../person.js";
import { DIGITS, MARKUP, closed, control, fastpath, field, intercept, justBefore, loseAnswer, page, picture, press, put, refused, sees,
  stored, visit } from "./driver.js";

const nested = (levels) => levels === 0 ? { N: DIGITS } : { M: { ["__proto__"]: nested(levels - 1) } };
const ODD = {
  id: { S: "odd" }, big: { N: DIGITS }, small: { N: `-0.${DIGITS}` }, bytes: { B: "AP8=" }, noBytes: { B: "" }, empty: { S: "" },
  nothing: { NULL: true }, no: { BOOL: false }, texts: { SS: ["", "a"] }, numbers: { NS: ["1", DIGITS] }, blobs: { BS: ["AA==", "/w=="] },
  list: { L: [{ L: [] }, { M: {} }, { S: "1" }, { M: { S: { S: "x" } } }] }, deep: nested(31),
  lines: { S: "a\r\nb\rc\u2028\0\u202e🐟\\n" },
  ["__proto__"]: { S: "own" }, "a.b[0]": { S: "dots" }, "#n0 :v0": { S: "hash" }, "line\r\nbreak": { S: "b64\"AP8=\"" },
  [MARKUP]: { S: MARKUP }, toJSON: { S: "<<1>>" }, constructor: { N: "0" }, "fastpath:version": { S: "stored" },
  "fastpath:B": { M: { "fastpath:SS": { L: [{ S: "a" }] } } },
};

const find = (id) => stored("things").find((item) => item.id.S === id);
const thing = (id, numbers) =>
  ({ id: { S: id }, ...Object.fromEntries(Object.entries(numbers).map(([name, n]) => [name, { N: `${n}` }])) });
const many = (length, number) => Object.fromEntries(Array.from({ length }, (_, i) => [`${"long name ".repeat(5)}${i}`, number]));
const text = () => field("Attributes").inputValue();
const write = (value) => type(field("Attributes"), value);
const edit = async (from, to) => write((await text()).replace(from, to));

async function open(item) {
  put("things", item);
  await visit("items", { table: "things", key: item.id.S });
  await press(item.id.S);
  await field("Attributes").waitFor();
}

async function save(action = "Save") {
  await press(action);
  await closed();
}

async function erase() {
  await press("Delete");
  await press("Delete item");
}

export const itemSteps = {
  async "an item is not added to another table of the same name"() {
    fastpath("table create remade --partition-key id:S");
    await visit("items", { table: "remade" });
    await press("Add item");
    fastpath("table delete remade");
    fastpath("table create remade --partition-key k:S");
    put("remade", { k: { S: "a" }, v: { N: "1" } });
    await write('{"k": "a"}');
    await press("Add");
    await refused("Another table has this name");
    assert.deepEqual(stored("remade"), [{ k: { S: "a" }, v: { N: "1" } }]);
    await press("Close");
    fastpath("table delete remade");
  },

  async "an item is added, and never replaces another"() {
    fastpath("table create things --partition-key id:S");
    await visit("items", { table: "things" });
    await press("Add item");
    for (const [wrong, message] of [['{"id": "a",\n "n": 1,}', "Line 2, column 9"], ['{"id": "a", "id": "b"}', "appears twice"],
      ['{"id": "a", "s": <<1, "1">>}', "a set needs"], ['{"id": "a", "s": "\\ud800"}', "surrogate"],
      ['{"id": "a", "\\udc00": 1}', "surrogate"], [`{"id": "a", "n": ${DIGITS}1}`, /38/], ['{"n": 1}', /key/]]) {
      await write(wrong);
      await press("Add");
      await refused(message);
    }
    await type(field("Attributes"), `{"id": "a", "n": ${DIGITS}}`);
    await control("Add").dblclick();
    await sees("td", DIGITS);
    await press("Add item");
    await write('{"id": "a"}');
    await press("Add");
    await refused("exists already");
    assert.deepEqual(stored("things"), [thing("a", { n: DIGITS })]);
  },
  async "an item opens with a warning if its table is not fresh"() {
    await intercept("GetItem", (route) => route.fulfill({ status: 400, json: { __type: "a#NotFreshException", message: "no daemon" } }));
    await open(thing("a", { n: DIGITS }));
    await refused(/may be old.*no daemon/);
    await press("Close");
    await closed();
  },
  async "every value and name survives both notations"() {
    await open(ODD);
    await picture("editor-odd");
    await edit('"no": false', '"no": true');
    await save();
    assert.deepEqual(find("odd"), { ...ODD, no: { BOOL: true } });
    // A new key writes every attribute from the text.
    await open(ODD);
    await field("DynamoDB JSON").check();
    assert.deepEqual(JSON.parse(await text()), ODD);
    await field("DynamoDB JSON").uncheck();
    await edit('"odd"', '"a"');
    await sees("dialog", "The original stays");
    await press("Save as new item");
    await refused("exists already");
    await edit('"id": "a"', '"id": "copy"');
    await save("Save as new item");
    assert.deepEqual([find("odd"), find("copy"), find("a")], [ODD, { ...ODD, id: { S: "copy" } }, thing("a", { n: DIGITS })]);
  },
  async "attributes of any name are removed, added and tested"() {
    await open(ODD);
    await write('{"id": "odd"}');
    await save();
    assert.deepEqual(find("odd"), { id: ODD.id });
    await open({ id: ODD.id });
    await field("DynamoDB JSON").check();
    await write('{"id": {"S": "odd"}, "lost": null}');
    await press("Save");
    await refused("not DynamoDB JSON");
    await write(JSON.stringify(ODD));
    await save();
    assert.deepEqual(find("odd"), ODD);
    await open(ODD);
    await erase();
    await closed();
    assert.equal(find("odd"), undefined);
  },
  async "an edit shows the changes of others, and keeps them"() {
    await open(thing("c", { mine: 1, changed: 1, removed: 1 }));
    await edit('"mine": 1', '"mine": 2');
    put("things", thing("c", { mine: 1, changed: 5, added: 5 }));
    await press("Save");
    await refused(/changed this item.*changedis now 5removedwas removedaddedis now 5/);
    await picture("conflict");
    assert.deepEqual(find("c"), thing("c", { mine: 1, changed: 5, added: 5 }));
    await save("Save only my changes");
    assert.deepEqual(find("c"), thing("c", { mine: 2, changed: 5, added: 5 }));
  },
  async "also if they come after the page's last look"() {
    await open(thing("c", { mine: 1, removed: 1 }));
    await edit('"mine": 1', '"mine": 2');
    await justBefore("UpdateItem", () => put("things", thing("c", { mine: 1, added: 5 })));
    await save();
    assert.deepEqual(find("c"), thing("c", { mine: 2, added: 5 }));
    for (const [mine, theirs] of [['"n": 2', { n: 5 }], ['"n": 2', {}], ['"n": 1, "new": 2', { n: 1, new: 5 }], ['"m": 1', { n: 5 }]]) {
      await open(thing("c", { n: 1 }));
      await edit('"n": 1', mine);
      await justBefore("UpdateItem", () => put("things", thing("c", theirs)));
      await press("Save");
      await refused("changed this item");
      assert.equal(await control("Save only my changes").count(), 0);
      assert.deepEqual(find("c"), thing("c", theirs));
    }
    await press("Discard mine and load it");
    assert.match(await text(), /"n": 5/);
  },
  async "an edit revives no deleted item"() {
    await open(thing("d", {}));
    await write('{"id": "d", "n": 1}');
    await justBefore("UpdateItem", () => fastpath('item delete things --key "d"'));
    await press("Save");
    await refused("deleted this item");
    assert.equal(find("d"), undefined);
    await save("Add it again");
    assert.deepEqual(find("d"), thing("d", { n: 1 }));
  },
  async "a deletion spares an item that has changed"() {
    await open(thing("e", { n: 1 }));
    put("things", thing("e", { n: 1, added: 5 }));
    await press("Delete");
    await picture("delete-item");
    await press("Delete item");
    await refused("addedis now 5");
    await press("Load it");
    await justBefore("DeleteItem", () => put("things", thing("e", { n: 1 })));
    await erase();
    await refused("addedwas removed");
    assert.deepEqual(find("e"), thing("e", { n: 1 }));
  },
  async "and returns an attribute that came after the page's last look"() {
    await press("Load it");
    await justBefore("DeleteItem", () => put("things", thing("e", { n: 1, late: 5 })));
    await erase();
    await refused("Somebody added late");
    await page.keyboard.press("Escape"); // The dialog has the only copy.
    await save("Add");
    assert.deepEqual(find("e"), thing("e", { n: 1, late: 5 }));
  },
  async "items beyond the limits of expressions are edited, or refused plainly"() {
    await open(thing("wide", many(400, 1)));
    await edit(/: 1\b/g, ": 2");
    await press("Save");
    await refused("can safely change 149 attributes");
    await erase();
    await refused("was not deleted");
    await write(JSON.stringify({ id: "wide", ...many(400, 1), ...many(149, 2) }));
    await save();
    assert.deepEqual(find("wide"), thing("wide", { ...many(400, 1), ...many(149, 2) }));
    await open(thing("wide", many(149, 1)));
    await erase();
    await closed();
    assert.equal(find("wide"), undefined);
    const large = (last) => ({ id: { S: "large" }, text: { S: `${"word ".repeat(80000)}${last}` } });
    await open(large("old"));
    await edit("old", "new");
    await save();
    assert.deepEqual(find("large"), large("new"));
    fastpath('item delete things --key "large"');
  },
  async "a write whose answer was lost is not applied twice"() {
    await open(thing("f", { n: 1 }));
    await edit('"n": 1', '"n": 2');
    await loseAnswer("UpdateItem");
    await press("Save");
    await refused("may or may not");
    assert.deepEqual(find("f"), thing("f", { n: 2 }));
    put("things", thing("f", { n: 1 })); // The condition holds again.
    await save();
    assert.deepEqual(find("f"), thing("f", { n: 1 }));
    await open(thing("f", { n: 1 }));
    await loseAnswer("DeleteItem");
    await erase();
    await refused("may or may not");
    put("things", thing("f", { n: 1 }));
    await erase();
    await closed();
    assert.deepEqual(find("f"), thing("f", { n: 1 }));
  },
  async "and a write that was lost is sent again, after a new look"() {
    await open(thing("f", { n: 1 }));
    await intercept("DeleteItem", (route) => route.abort("timedout"));
    await erase();
    await refused("may or may not");
    put("things", thing("f", { n: 1, added: 5 }));
    await erase();
    await refused("addedis now 5");
    await edit('"n": 1', '"n": 3');
    await page.keyboard.press("Escape");
    assert.match(await text(), /"n": 3/);
  },
};
