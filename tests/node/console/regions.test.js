// The console of a region in Chromium. console_test.py starts east and west, and makes east's write lose a conflict.
import assert from "node:assert/strict";
import { test } from "node:test";
import { chromium } from "playwright-core";
import { checkAccessibility } from "./axe.js";

const { CHROMIUM, CONSOLE, FASTPATH_PICTURES, WEST } = process.env;

test("the console shows regions, lag and conflicts", async () => {
  // The browser reaches nothing but the node.
  const browser = await chromium.launch({ executablePath: CHROMIUM,
    args: ["--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--disable-gpu"] });
  try {
    const page = await browser.newPage();
    const wrong = [];
    page.setDefaultTimeout(60000);
    page.on("pageerror", (error) => wrong.push(error));
    const follow = (name) => page.getByRole("link", { name, exact: true }).click();
    const sees = (place, hasText) => page.locator(place, { hasText }).first().waitFor()
      .catch(async (error) => assert.fail(`${error.stack}\n${wrong}\n${await page.innerText("body")}`));

    await page.goto(CONSOLE);
    await sees("[aria-label=Regions] tr", /^postswestfollowing[\d.]+ m?s11$/);
    await follow("Regions");
    await sees(".heading", "This is east. Peers: west");
    await sees("tr", /^postswestfollowing.*likes–$/);
    await sees("tr", /^postsequal\d/);

    process.kill(WEST, "SIGKILL");
    await sees("tr", /^postswestno answer([5-9]|\d\d)[\d.]* s/);
    if (FASTPATH_PICTURES) await page.screenshot({ path: `${FASTPATH_PICTURES}/regions.png` });
    await checkAccessibility(page, "regions");
    await follow("Overview");
    await sees("[aria-label='Needs attention'] tr", /^postsregion west: /);
    await sees("[aria-label=Cluster]", "Needs attention");
    assert.deepEqual(wrong, []);
  } finally {
    await browser.close();
  }
});
