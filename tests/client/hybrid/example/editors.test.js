// No typed text is lost: two tabs, lost answers, a slow link and a stopped PostgreSQL. example_test.py starts the service.
// With FASTPATH_PICTURES=FOLDER it leaves pictures of the page there.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { paste, type } from "./person.js";
import { click, holds, rename, runSteps, save, sees } from "./tabs.js";

const KEPT = "#kept textarea";
let other; // The second tab.

const stored = async (id) => (await (await fetch(`${process.env.EXAMPLE_URL}api/proposals/${id}`, { headers: { "X-User": "ada" } })).json()).proposal;
const idOf = (page) => new URL(page.url()).hash.slice(1);
const idle = (page) => page.locator("#waiting:empty").waitFor({ state: "attached" });
const picture = (page, name) => process.env.FASTPATH_PICTURES && page.screenshot({ path: `${process.env.FASTPATH_PICTURES}/${name}.png`, fullPage: true });

async function open(page, title) {
  await page.locator("#proposals button", { hasText: title }).click();
  await holds(page, "#title", title);
}

async function add(page, title) {
  await type(page.locator("#new-title"), title);
  await click(page, "Add");
  await holds(page, "#title", title);
}

async function append(page, text) {
  await page.click("#draft");
  await page.keyboard.press("Control+End");
  await page.keyboard.type(text);
}

// Holds back the answer to the page's next request of this kind, until the test passes or drops it.
async function holdAnswer(page, pattern) {
  let held;
  const arrived = new Promise((done) => { held = done; });
  await page.route(pattern, async (route) => {
    const response = await route.fetch();
    held({ pass: () => route.fulfill({ response }), drop: () => route.abort() });
  }, { times: 1 });
  return { arrived };
}

const steps = {
  async "a conflict shows both texts, and keeps the one that is not chosen"(page, visit) {
    await add(page, "Shared");
    other = await visit(page.url());
    await save(page, "A paragraph of the first tab.");
    await type(other.locator("#draft"), "Words of the second.");
    await holds(other, "#theirs", "A paragraph of the first tab.");
    await holds(other, "#draft", "Words of the second.");
    await click(other, "Publish");
    await sees(other, "#notice", "Choose between");
    await picture(other, "conflict");
    assert.equal((await stored(idOf(page))).draft, "A paragraph of the first tab.");
    await click(other, "Save mine");
    await sees(other, "#saved", /^Saved$/);
    await holds(other, KEPT, "A paragraph of the first tab.");

    await click(page, "Take snapshot");
    await sees(page, "#notice", /Cannot snapshot.*changed meanwhile/);
    await holds(page, "#theirs", "Words of the second.");
    await holds(page, "#draft", "A paragraph of the first tab.");
    await click(page, "Take theirs");
    await page.reload();
    await holds(page, "#draft", "Words of the second.");
    await holds(page, KEPT, "A paragraph of the first tab.");
    await click(page, "Discard");
    assert.ok(await page.locator("#kept").isHidden());
  },
  async "publish refuses words that the tab has not shown"(page) {
    await append(other, " More.");
    await sees(other, "#saved", /^Saved$/);
    await click(page, "Publish");
    await sees(page, "#notice", "changed meanwhile");
    await holds(page, "#draft", "Words of the second. More.");
    await holds(page, KEPT, "Words of the second.");
    assert.equal((await stored(idOf(page))).published, undefined);
    await click(page, "Close");
    assert.ok(await page.locator("#notice").isHidden());
  },
  async "delete refuses them too"(page) {
    await append(other, " Most.");
    await sees(other, "#saved", /^Saved$/);
    page.once("dialog", (dialog) => dialog.accept());
    await click(page, "Delete");
    await sees(page, "#notice", /Cannot delete.*changed meanwhile/);
    await holds(page, "#draft", "Words of the second. More. Most.");
    await picture(page, "refused");
  },
  async "a double click is one action"(page) {
    const { version } = await stored(idOf(page));
    for (const name of ["Publish", "Take snapshot"]) {
      await page.getByRole("button", { name }).dblclick({ delay: 100 });
      await idle(page);
    }
    await sees(page, "#snapshots li", "Most.");
    assert.equal((await stored(idOf(page))).version, version + 1);
    assert.equal(await page.locator("#snapshots li").count(), 1);
  },
  async "a refused title and a text before Restore are kept"(page) {
    await rename(other, "From an old version");
    await holds(other, KEPT, "From an old version");
    await holds(other, "#title", "Shared");
    await save(page, "Before Restore.");
    await click(page, "Restore");
    await holds(page, KEPT, "Before Restore.");
    await sees(page, "#saved", /^Saved$/);
  },
  async "a long paste is saved whole, or stays with the reason"(page) {
    await save(page, "x".repeat(20000));
    assert.equal((await stored(idOf(page))).draft.length, 20000);
    await paste(page, "y".repeat(50000));
    await sees(page, "#saved", "Not saved. A draft has at most");
    assert.equal((await page.inputValue("#draft")).length, 70000);
    await save(page, "Short.");
  },
  async "the notice of a failed read goes when the read works again"(page) {
    const pattern = `**/proposals/${idOf(page)}`;
    await page.route(pattern, (route) => route.fulfill({ status: 500, json: { error: "It is down." } }));
    await page.click("#fetch");
    await sees(page, "#notice", "It is down.");
    await page.unroute(pattern);
    await page.click("#fetch");
    await page.locator("#notice").waitFor({ state: "hidden" });
  },
  async "a lost answer is no conflict, although the user types on"(page) {
    const { arrived } = await holdAnswer(page, "**/draft");
    await append(page, " One.");
    const answer = await arrived;
    await append(page, " Two.");
    await answer.drop();
    await sees(page, "#saved", /^Saved$/);
    assert.equal((await stored(idOf(page))).draft, "Short. One. Two.");
  },
  async "a late fetch replaces neither a draft nor a title"(page) {
    const { arrived } = await holdAnswer(page, `**/proposals/${idOf(page)}`);
    await click(page, "Fetch");
    const answer = await arrived;
    await save(page, "Newer.");
    await type(page.locator("#title"), "Half a ti");
    await answer.pass();
    await sees(page, "#calls tr:nth-child(-n+2)", "fetch");
    await page.keyboard.type("tle\n");
    await sees(page, "#audit", "Half a title");
    assert.equal(await page.inputValue("#draft"), "Newer.");
  },
  async "over a slow link, a rename and a publish follow each other"(page) {
    const link = await page.context().newCDPSession(page);
    await link.send("Network.enable");
    await link.send("Network.emulateNetworkConditions", { offline: false, latency: 700, downloadThroughput: -1, uploadThroughput: -1 });
    await type(page.locator("#draft"), "Slow.");
    await type(page.locator("#title"), "Slowly");
    await click(page, "Publish");
    await sees(page, "#published", "Slow.");
    await holds(page, "#title", "Slowly");
    await link.detach();
  },
  async "the text of a click is kept if typing overtakes the action"(page) {
    const { arrived } = await holdAnswer(page, "**/draft");
    await type(page.locator("#draft"), "Clicked.");
    await click(page, "Take snapshot");
    const answer = await arrived;
    await type(page.locator("#draft"), "Slow.");
    await answer.pass();
    await sees(page, "#notice", "changed since your click");
    await holds(page, KEPT, "Clicked.");
    await idle(page);
  },
  async "the text of a second click is kept while the first one waits"(page) {
    const { arrived } = await holdAnswer(page, "**/snapshots");
    await click(page, "Take snapshot");
    const answer = await arrived;
    await type(page.locator("#draft"), "Second.");
    await page.locator("#snapshot").hover();
    await page.mouse.down();
    await page.mouse.up();
    await sees(page, "#notice", "earlier click on Take snapshot still waits");
    await holds(page, KEPT, "Second.");
    await answer.pass();
    await type(page.locator("#draft"), "Slow.");
    await idle(page);
  },
  async "the address chooses the proposal, and a title needs more than blanks"(page) {
    const address = page.url();
    await page.goto(`${process.env.EXAMPLE_URL}#fridays`);
    await holds(page, "#title", "No meetings on Fridays");
    await page.goto(address);
    await holds(page, "#title", "Slowly");
    await rename(page, " \u00a0");
    await sees(page, "#notice", "not only blanks");
    await holds(page, "#title", "Slowly");
  },
  async "the text of a proposal that another tab has deleted is kept"(page) {
    await other.reload();
    await holds(other, "#title", "Slowly");
    other.once("dialog", (dialog) => dialog.accept());
    await click(other, "Delete");
    await sees(other, "#audit tr", "deletedSlowly");
    await page.click("#draft");
    await paste(page, " Too late.");
    await holds(page, KEPT, "Slow. Too late.");
    await picture(page, "deleted");
  },
  async "without PostgreSQL, autosaves go on and each action stays with its proposal"(page, visit) {
    const ids = [];
    for (const title of ["First", "Second", "Third"]) {
      await add(page, title);
      await save(page, `Text of ${title}.`);
      ids.push(idOf(page));
    }
    await other.goto(page.url());
    await other.reload();
    await holds(other, "#draft", "Text of Third.");
    await click(page, "Take snapshot");
    await sees(page, "#snapshots", "Text of Third.");
    const left = parseInt(await page.textContent("#quota"));
    const day = new Date().getUTCDate();
    process.kill(Number(process.env.POSTGRES_PID), "SIGINT");
    while (existsSync(`/proc/${process.env.POSTGRES_PID}`)) await pause(50);

    const waiting = await visit(page.url()); // Nobody touches this tab.
    assert.notEqual(await waiting.getAttribute("#snapshots", "data-empty"), "There are none yet.");
    await waiting.locator("#snapshots[data-empty^='They cannot']").waitFor();
    await click(page, "Take snapshot");
    await click(page, "Publish");
    await save(page, "Typed after the click.");
    await append(other, " Late.");
    await holds(other, "#theirs", "Typed after the click.");
    await open(page, "First");
    await click(page, "Take snapshot");
    await click(page, "Publish");
    await open(page, "Second");
    await type(page.locator("#title"), "Second, renamed");
    await click(page, "Publish");
    await type(other.locator("#new-title"), "Fourth");
    await click(other, "Add");
    await sees(other, "#calls tr", "add503");
    await holds(other, "#new-title", "Fourth");
    await sees(page, "#calls tr", "snapshot503");
    await picture(page, "outage");
    const [program, ...options] = JSON.parse(process.env.START_STORES);
    execFileSync(program, options, { stdio: "ignore" });

    await sees(page, "#audit tr", "publishedSecond, renamed");
    await sees(page, "#audit tr", "publishedFirst");
    await holds(other, "#title", "Fourth");
    await open(page, "Third");
    await idle(page);
    await holds(page, KEPT, "Text of Third.");
    await sees(page, "#snapshots", "Text of Third.");
    assert.equal(await page.locator("#snapshots li").count(), 1);
    await sees(waiting, "#snapshots", "Text of Third.");
    const now = await Promise.all(ids.map(stored));
    assert.deepEqual(now.map(({ title, published }) => [title, published]),
      [["First", "Text of First."], ["Second, renamed", "Text of Second."], ["Third", undefined]]);
    if (day === new Date().getUTCDate()) assert.equal(await page.textContent("#quota"), `${left - 1} left today`);
  },
};

test("two editors", () => runSteps(steps));
