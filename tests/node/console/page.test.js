// Clicks through the console in Chromium, as a person would. console_test.py starts the three nodes.
// With FASTPATH_PICTURES=FOLDER it also takes pictures; overview.png is the one in the README.
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { createHmac } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { promisify } from "node:util";
import { chromium } from "playwright-core";
import { checkAccessibility } from "./axe.js";
import { choose, type } from "./person.js";
import { hex, hmac } from "./sha256.js";

const { CHROMIUM, CONSOLE, FASTPATH_BIN, FASTPATH_KEY_FILE, FASTPATH_PICTURES, PIDS } = process.env;
const [FIRST, SECOND, THIRD] = JSON.parse(PIDS);
const MARKUP = "<img src=x onerror=alert(1)>\"'&amp;#?</td>é";
const DIGITS = "12345678901234567890123456789012345678";

const command = (words) => [`${FASTPATH_BIN}/fastpath`, `--timeout 60 ${words}`.split(" ")];
const fastpath = (words, input) => execFileSync(...command(words), { input, encoding: "utf8", stdio: "pipe" }).trim();
const lines = (length, item) => Array.from({ length }, (_, i) => JSON.stringify(item(i))).join("\n");
const order = (i) => ({ customer: ["ada", "grace", "ada", "edsger", "ada", "grace"][i % 6], number: 1000 + i,
  stage: i % 10 ? "shipped" : "open", total: 19.5 + i, lines: [{ sku: "lamp-1", count: 1 + i % 3 }] });

let page;
const sees = (place, hasText) => page.locator(place, { hasText }).first().waitFor();
const press = (name, role = "button") => page.getByRole(role, { name, exact: true }).first().click();
const follow = (name) => press(name, "link");
const column = (number) => page.locator(`td:nth-child(${number})`).allTextContents();

async function picture(name) {
  if (FASTPATH_PICTURES) await page.screenshot({ path: `${FASTPATH_PICTURES}/${name}.png`, fullPage: true });
  await checkAccessibility(page, name);
}

async function signIn(line) {
  await type(page.getByLabel("Access key ID"), line.trim());
  await press("Sign in");
}

function makeTables() {
  fastpath("cluster wait --nodes 3");
  fastpath("table create orders --partition-key customer:S --sort-key number:N --global-index by_stage=stage:S,total:N");
  fastpath("table create sessions --partition-key id:S");
  fastpath("import orders -", lines(60, order));
  return fastpath("key create viewer --read * --cluster view");
}

const steps = {
  async "a wrong secret is refused"(key) {
    await signIn(`${key.split(" ")[0]} wrong`);
    await sees("#problem", "not accepted");
    await picture("sign-in");
  },
  async "the overview shows nodes and groups, also after a reload"(key) {
    await signIn(key);
    await sees("[aria-label=Cluster]", "Healthy");
    await page.reload();
    await sees("[aria-label=Nodes] tr", /^3serving127.*rack-3\D+17/);
    await sees("[aria-label=Nodes] tr", /^3serving.*[GT]iB \(\d+ %\).*none/);
    assert.equal(await page.locator(".heat a").count(), 17);
    assert.ok(!(await page.evaluate(() => JSON.stringify([sessionStorage, localStorage]))).includes(key.split(" ")[1]));
  },
  async "writes that wait for paused nodes show as load and as slow"() {
    const slow = page.locator("[aria-label='Slow operations'] tr", { hasText: /^writesessions/ });
    const loaded = page.locator("[aria-label='Writes a second'] strong", { hasText: /[1-9]/ });
    for (let tries = 0; !(await slow.count() && await loaded.count()); tries++) {
      assert.ok(tries < 200);
      const writing = promisify(execFile)(...command("import sessions -"));
      writing.child.stdin.end(lines(300, (i) => ({ id: `user-${i % 60}` })));
      while (writing.child.exitCode === null) {
        for (const [signal, ms] of [["SIGSTOP", 200], ["SIGCONT", 30]]) {
          for (const pid of [SECOND, THIRD]) process.kill(pid, signal);
          await page.waitForTimeout(ms);
        }
      }
      await writing;
    }
    for (const until = Date.now() + 20000; FASTPATH_PICTURES && Date.now() < until;) {
      fastpath("import sessions -", lines(300, (i) => ({ id: `user-${i}` })));
      fastpath("import orders -", lines(60, order));
      fastpath("item batch-get", lines(100, (i) => `user-${i}`).replace(/^/gm, "sessions "));
    }
    await sees("[aria-label=Latency] tr", /^write[\d,]+([\d.]+ (µs|ms|s)){3}$/);
    await picture("overview");
    await follow("Slow operations");
    await sees("tr", /^writesessionsok/);
    await picture("slow");
  },
  async "tables have their sizes"() {
    await follow("Tables");
    await sees("tr", /^ordersactivecustomer, numberby_stage.60[\d.]+ KiB$/);
    await picture("tables");
    await type(page.getByLabel("Find a table"), "ORD");
    await page.keyboard.press("Enter");
    await sees("footer", "1 table.");
  },
  async "backups and windows show, as far as the key may see them"(key) {
    fastpath("table update orders --recovery 7d");
    await follow("Backups");
    await sees("[aria-label=Backups]", "may not list backups");
    await sees("tr", /^sessionsoff–––$/);
    const window = page.locator("tr", { hasText: /^orderson7 days(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d){2}$/ });
    for (let tries = 0; !await window.count(); tries++) {
      assert.ok(tries < 200);
      await page.waitForTimeout(200);
      await page.reload();
      await sees("tr", /^orders/);
    }
    // The page takes the time from the node.
    await page.route("**/console/settings", (route) => route.fulfill({ json: { needsKey: true, nowMs: Date.now() + 200000 } }));
    await page.reload();
    await sees("tr", /^orders[\d.]+ min behind/);
    await page.unrouteAll();
    await page.reload();
    fastpath("table update orders --recovery off");
    await press("Sign out");
    await signIn(readFileSync(FASTPATH_KEY_FILE, "utf8"));
    await sees("[aria-label=Backups] tr", /^nightlyarchivedavailable\d{4}-[\d :-]+\d{14}-[0-9a-f]{8}0 BRestoreDelete$/);
    await picture("backups");
    await press("Sign out");
    await signIn(key);
    await follow("Tables");
    await sees("tr", /^ordersactive/);
  },
  async "the pages of a scan have every item once"() {
    await follow("orders");
    const numbers = [];
    for (const [number, button] of ["Next", "Next", "Previous"].entries()) {
      await sees("footer", `Page ${number + 1}`);
      numbers.push(...await column(2));
      await press(button);
    }
    await sees("footer", "Page 2");
    assert.deepEqual(numbers.sort(), lines(60, (i) => 1000 + i).split("\n"));
  },
  async "items are found by key"() {
    await type(page.getByLabel("Partition key"), "edsger");
    await type(page.getByLabel("Sort key"), "many");
    await press("Find");
    await sees("#problem", /num/i);
    await type(page.getByLabel("Sort key"), "1045");
    await choose(page.getByLabel("Comparison"), "≥");
    await choose(page.getByLabel("Order", { exact: true }), "Descending");
    await press("Find");
    await sees("footer", "3 items");
    assert.deepEqual(await column(2), ["1057", "1051", "1045"]);
  },
  async "and by index"() {
    await choose(page.getByLabel("Index"), "by_stage");
    await type(page.getByLabel("Partition key: stage"), "open");
    await press("Find");
    await sees("footer", "6 items");
    assert.deepEqual(await column(2), ["19.5", "29.5", "39.5", "49.5", "59.5", "69.5"]);
    await picture("items");
  },
  async "a hot key shows its present rate, and Fastpath's own records do not show"() {
    // The node has counted for 100 s. In each further second it counts 100 reads of the key.
    let seconds = 0;
    await page.route("**/console/api", async (route) => {
      if (!route.request().headers()["x-amz-target"].endsWith(".DescribeCluster")) return route.continue();
      const json = await (await route.fetch()).json();
      const reads = 100 * ++seconds;
      for (const node of json.nodes) node.windowMs = 100000 + 1000 * seconds;
      json.nodes[0].counts = [{ group: 1, reads, writes: 2 * seconds, keys: [{ table: "orders", key: { S: "sudden" }, reads, writes: 0 },
        { table: "fastpath_pair", key: { S: "shop/status" }, reads: 0, writes: 2 * seconds }] }];
      return route.fulfill({ json });
    });
    await follow("Hot keys");
    await page.reload();
    await page.locator("tr", { hasText: "sudden" }).locator("td:nth-child(3)", { hasText: /^100$/ }).waitFor();
    await picture("hot-now");
    assert.ok(!(await column(1)).includes("fastpath_pair"));
    await page.unrouteAll({ behavior: "wait" });
  },
  async "stored markup stays text, from the hot key to the item"() {
    const item = { id: { S: MARKUP }, [MARKUP]: { L: [{ S: "a\u202eb\0" }, { NULL: true }, { BS: ["AP8="] }] },
      ["__proto__"]: { M: { innerHTML: { S: MARKUP } } }, constructor: { N: DIGITS } };
    fastpath("--typed import sessions -", lines(FASTPATH_PICTURES ? 2000 : 100, () => item));
    await follow("Hot keys");
    await sees("td", MARKUP);
    assert.equal(await page.locator("footer").count(), 0);
    await picture("hot");
    await follow(MARKUP);
    await sees("th", MARKUP);
    await press(MARKUP);
    const text = () => page.getByLabel("Attributes").inputValue();
    for (const part of [`"constructor": ${DIGITS}`, "a\\u202eb\\u0000"]) assert.ok((await text()).includes(part), part);
    await picture("item");
    await page.getByLabel("DynamoDB JSON").check();
    assert.deepEqual(JSON.parse(await text()), item);
    assert.equal(await page.locator("main img, dialog img").count(), 0);
    await assert.rejects(page.evaluate(() => document.body.innerHTML = "<b>"), /TrustedHTML/);
    await press("Close");
  },
  async "a key's rights apply, until it is revoked"() {
    await press("Sign out");
    assert.ok(!(await page.textContent("body")).includes("onerror"));
    await signIn(fastpath("key create clerk --read orders"));
    await sees("#problem", /not authorized|may not/);
    await follow("Overview");
    await sees("#view", "may not view the cluster");
    await follow("Tables");
    await sees("tr", "sessionsno rights");
    await follow("orders");
    await sees("footer", "25 items");
    fastpath("key revoke clerk");
    for (let tries = 0; !await page.isVisible("#sign-in"); tries++) {
      assert.ok(tries < 200);
      await page.reload();
      await page.locator("#sign-in:visible, footer, #problem:visible").first().waitFor();
    }
  },
  async "temporary credentials see only the hot keys of their tables"() {
    fastpath("import orders -", lines(FASTPATH_PICTURES ? 2000 : 60, (i) => order(600 + i))); // Only new items reach the index.
    await signIn(fastpath("key temporary --read orders --cluster view"));
    await follow("Hot keys");
    await sees("tr", /^ordersada/);
    await sees("tr", /^orders\/by_stageshipped/);
    assert.deepEqual(new Set(await column(1)), new Set(["orders", "orders/by_stage"]));
    await sees("footer", "only the keys that your access key may read");
  },
  async "the page works over TLS, and fits a phone"(key) {
    await page.setViewportSize({ width: 375, height: 700 });
    await page.emulateMedia({ colorScheme: "dark" });
    await page.goto(`https://${CONSOLE}/`);
    await signIn(key);
    await sees("[aria-label=Nodes]", "rack-1");
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 375);
    await picture("phone");
    await page.setViewportSize({ width: 1280, height: 600 });
  },
  async "a split shows its halves, and a pause its note"() {
    fastpath("cluster split 7");
    fastpath("cluster balance --pause");
    await sees("tr", "no group splits by itself");
    await sees(".heat a", /^100007$/);
    await follow("Groups");
    await sees("tr", /^100007/);
    await sees("tr", /^17/);
  },
  async "the figures of a frozen node show their age"() {
    await follow("Overview");
    await sees("[aria-label=Nodes]", "rack-1");
    process.kill(FIRST, "SIGSTOP");
    try {
      await sees("#age", /^These figures are [\d.]+ s old/);
      await sees("[aria-label=Cluster]", "Not known");
      assert.equal(await page.locator(".badge.good, .heat a:not(.warn)").count(), 0);
      await picture("frozen");
    } finally {
      process.kill(FIRST, "SIGCONT");
    }
    await page.locator("[aria-label=Cluster]", { hasNotText: /Not known|Unavailable|Degraded/ }).waitFor();
  },
  async "lost nodes show, down to the last"() {
    process.kill(THIRD, "SIGKILL");
    await follow("Groups");
    await sees("tr", /lacks a replica.*3: no answer/);
    fastpath("import sessions -", lines(60, (i) => ({ id: `late-${i}` })));
    await picture("groups");
    await follow("Overview");
    await sees("[aria-label=Nodes] tr", /^3no answer.*–––$/); // Its lag, uptime and version.
    await follow("Tables");
    await sees(".badge", /^active$/);
    process.kill(SECOND, "SIGKILL");
    await sees(".badge", "was active");
    await follow("Overview");
    await sees("[aria-label=Cluster]", "18 groups cannot take writes");
    await picture("unavailable");
    await follow("Backups");
    await sees("#view", "not available: 18 groups cannot take writes");
    await picture("backups-unavailable");
    await follow("Overview");
    await sees("[aria-label=Nodes] tr", /^1serving/);
    process.kill(FIRST, "SIGKILL");
    await sees("[aria-label=Cluster]", "Not known");
    await sees("[aria-label=Nodes] tr", /^1was serving/);
    await follow("Tables");
    await sees("#problem", "does not answer");
    await sees("button", "Try again");
  },
};

test("the page's HMAC is Node's, at every length around a block", () => {
  for (let length = 0; length < 200; length++) {
    const [key, text] = ["k".repeat(length), "é".padEnd(length, "t")];
    assert.equal(hex(hmac(key, text)), createHmac("sha256", key).update(text).digest("hex"));
  }
});

test("the console", async () => {
  const key = makeTables();
  // The browser reaches nothing but the node.
  const browser = await chromium.launch({ executablePath: CHROMIUM,
    args: ["--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--disable-gpu"] });
  const wrong = [];
  try {
    page = await browser.newPage({ viewport: { width: 1280, height: 600 }, ignoreHTTPSErrors: true });
    page.setDefaultTimeout(60000);
    for (const event of ["pageerror", "dialog"]) page.on(event, (what) => wrong.push(what));
    page.on("request", (request) => {
      const sent = JSON.stringify([request.url(), request.headers(), request.postData()]);
      if (new URL(request.url()).host !== CONSOLE || sent.includes(key.split(" ")[1])) wrong.push(sent);
    });
    await page.goto(`http://${CONSOLE}/`);
    for (const [name, step] of Object.entries(steps)) {
      console.log(name);
      await step(key).catch(async (error) => assert.fail(`${error.stack}\n${wrong}\n${await page.innerText("body")}`));
    }
    assert.deepEqual(wrong, []);
  } finally {
    await browser.close();
  }
});
