// Work without a mouse: Tab, Enter, Escape, the shortcuts, paste and undo.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { paste, type } from "../person.js";
import { closed, control, fastpath, field, intercept, page, picture, press, put, refused, reload, sees, stored, visit } from "./driver.js";

const { keyboard } = page;
const text = () => field("Attributes").inputValue();
const dialogs = () => page.locator("dialog[open]").count();
const focused = (target) => target.and(page.locator(":focus"));

async function keys(...names) {
  for (const name of names) await keyboard.press(name);
}

async function tabTo(target) {
  await target.waitFor();
  for (let presses = 0; await focused(target).count() === 0; presses++) {
    assert.ok(presses < 80, `Tab does not reach ${target}`);
    await keys("Tab");
  }
}

async function enter(name) {
  await tabTo(control(name));
  await keys("Enter");
}

async function openItem() {
  await enter("a");
  await focused(field("Attributes")).waitFor();
}

export const keyboardSteps = {
  async "a key's line is typed into the first field"() {
    const temporary = fastpath("key temporary --read things");
    for (const line of [temporary, readFileSync(process.env.FASTPATH_KEY_FILE, "utf8").trim()]) {
      await visit("items", { table: "things" });
      await reload(); // Without an undo, signing out does not ask.
      await press("Sign out");
      await keys("Control+a");
      await keyboard.type(line.slice(0, 100));
      if (line.length > 100) await paste(page, line.slice(100));
      await keys("Enter");
      await sees("footer", "Page 1");
    }
  },
  async "a table is created by keys"() {
    await visit("tables");
    await enter("Create table");
    await keyboard.type("typed");
    await keys("Tab");
    await keyboard.type("id");
    await enter("+ Add index");
    await focused(field("Index name")).waitFor();
    await enter("Remove index");
    await focused(control("+ Add index")).waitFor();
    await keys("Shift+Tab", "Shift+Tab", "Enter");
    await sees("h1", "Tables / typed");
  },
  async "the editor takes keys, paste and undo, and Ctrl+Enter saves"() {
    await enter("Add item");
    const blank = await text();
    await keyboard.type("x");
    assert.equal(await text(), `x${blank}`);
    await keys("Control+z");
    assert.equal(await text(), blank);
    await keys("Control+a");
    await paste(page, '{"id": "a",}');
    await keys("Control+Enter");
    await refused("Line 1, column 12"); // The error is selected.
    await keyboard.type('\n"n": 12}');
    await keys("ArrowLeft", "Backspace");
    assert.equal(await text(), '{"id": "a",\n"n": 1}');
    await picture("typed");
    await keys("Control+Enter");
    await sees("td", /^1$/);
    assert.deepEqual(stored("typed"), [{ id: { S: "a" }, n: { N: "1" } }]);
  },
  async "Escape closes the front dialog, but never one with changes or a running action"() {
    await openItem();
    await keys("Escape");
    await closed();
    await focused(control("a")).waitFor();
    await openItem();
    await keys("Shift+Tab", "Space");
    assert.match(await text(), /"N": "1"/);
    await keys("Tab", "Control+a");
    await paste(page, '{"id": {"S": "a"}}');
    await enter("Delete");
    assert.equal(await dialogs(), 2);
    await keys("Escape");
    await page.locator("dialog").nth(1).waitFor({ state: "detached" });
    await keys("Escape", "Escape", "Escape");
    assert.equal(await dialogs(), 1);
    await enter("Close");
    await openItem();
    let openMeanwhile;
    await intercept("DeleteItem", async (route) => {
      await keys("Escape", "Escape", "Escape");
      openMeanwhile = await dialogs();
      await route.continue();
    });
    await enter("Delete");
    await enter("Delete item");
    await sees("#view", "No items.");
    assert.equal(openMeanwhile, 1);
  },
  async "Ctrl+Enter runs a statement once, also if it is held"() {
    put("typed", { id: { S: "a" }, n: { N: "1" } });
    await visit("partiql");
    await tabTo(field("Statement"));
    await keyboard.type("UPDATE typed SET n = n + 1\nWHERE id = ?");
    await keys("Tab");
    await keyboard.type('["a"]');
    await keys("Shift+Tab");
    for (const key of ["Control", "Enter"]) await keyboard.down(key);
    await sees("#view", "was executed");
    await keyboard.down("Enter");
    for (const key of ["Enter", "Control"]) await keyboard.up(key);
    assert.equal(await dialogs(), 0);
    await keys("Meta+Enter");
    await sees("dialog", "Run it again?");
    await picture("run-again");
    await keys("Enter"); // The focus is on Cancel.
    await closed();
    assert.equal(stored("typed")[0].n.N, "2");
    await keys("Control+a");
    await keyboard.type("SELECT id FROM typed WHERE id = ?");
    await keys("Control+Enter");
    await enter("a");
    await sees("dialog pre", '"id": "a"');
    await picture("result");
    await keys("Escape");
    await closed();
  },
  async "Ctrl+Enter works in every field, and confirms no question"() {
    await visit("partiql", { table: "typed" });
    await type(field("Statement"), "UPDATE typed SET n = ? WHERE id = 'a'");
    await type(field("Parameters, one for each ?"), "[7]");
    await keys("Control+Enter");
    await sees("#view", "was executed");
    assert.equal(stored("typed")[0].n.N, "7");
    await keys("Tab", "Control+Enter");
    await sees("dialog", "Run it again?");
    await keys("Control+Enter");
    await keys("Escape");
    await closed();
    await visit("items", { table: "typed" });
    await openItem();
    await keys("Shift+Tab", "Control+Enter");
    await sees("#notice", "nothing to save");
  },
  async "Back, Forward, a reload and closing the tab discard no changes"() {
    await visit("tables");
    await visit("items", { table: "typed" });
    const address = page.url();
    await visit("settings", { table: "typed" });
    await page.goBack();
    await openItem();
    await type(field("Attributes"), '{"id": "a", "n": 8}');
    for (const move of ["goForward", "goBack", "goBack"]) {
      await page[move]();
      await page.waitForURL(address);
      await sees("#notice", "unsaved changes");
    }
    await enter("Delete"); // The editor is no longer the front dialog.
    for (const leave of [() => page.evaluate(() => void setTimeout(() => location.reload())), () => page.close({ runBeforeUnload: true })]) {
      const [question] = await Promise.all([page.waitForEvent("dialog"), leave()]);
      assert.equal(question.type(), "beforeunload");
      await question.dismiss();
    }
    await keys("Escape");
    await enter("Save");
    await closed();
    assert.equal(stored("typed")[0].n.N, "8");
    await sees("td", /^8$/);
    await openItem();
    await reload();
    await openItem();
    await page.goBack();
    await closed();
  },
  async "Escape closes every dialog of the settings, and the focus returns"() {
    await visit("settings", { table: "typed" });
    await enter("Add tag");
    await keyboard.type("team\n");
    await closed();
    await focused(control("Add tag")).waitFor();
    for (const opener of await page.locator("#view button").all()) {
      await tabTo(opener);
      await keys("Enter");
      assert.equal(await dialogs(), 1);
      await keys("Escape");
      await closed();
      await focused(opener).waitFor();
    }
    await enter("Turn on: Deletion protection");
    await enter("Turn on");
    await focused(control("Turn off: Deletion protection")).waitFor();
    fastpath("table update typed --deletion-protection off");
    fastpath("table delete typed");
  },
  async "the focus stays through searches and pages"() {
    await visit("items", { table: "orders" });
    await tabTo(field("Index"));
    await keys("ArrowDown");
    await field("Partition key: stage").waitFor();
    await keys("Tab");
    await keyboard.type("ope\n");
    await sees("footer", "0 items");
    await keyboard.type("n\n");
    await sees("footer", "3 items");
    await keys("Control+a", "Backspace", "Enter");
    await sees("footer", "25 items");
    await enter("Next");
    await sees("footer", "Page 2");
    await keys("Enter");
    await sees("footer", "Page 3");
    await page.setViewportSize({ width: 200, height: 600 });
    await keys("Shift+Tab", "Shift+Tab", "ArrowRight");
    await page.waitForFunction(() => document.querySelector(".scroll").scrollLeft > 0);
    await page.setViewportSize({ width: 640, height: 600 });
  },
};
