// Does the daily work in the console, as a person would. console_test.py starts the node.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import { backupSteps } from "./backups.js";
import { claimSteps } from "./claims.js";
import { browser, page, signIn } from "./driver.js";
import { itemSteps } from "./items.js";
import { keyboardSteps } from "./keyboard.js";
import { keySteps } from "./keys.js";
import { matchSteps } from "./matches.js";
import { pairSteps } from "./pairs.js";
import { rightsSteps } from "./rights.js";
import { searchSteps } from "./searches.js";
import { slipSteps } from "./slips.js";
import { tableSteps } from "./tables.js";
import { undoSteps } from "./undo.js";

after(() => browser.close());

test("the daily work", async () => {
  const wrong = [];
  page.on("pageerror", (error) => wrong.push(error));
  page.on("dialog", (dialog) => dialog.type() === "beforeunload" || wrong.push(dialog));
  page.on("console", (message) => /Content Security Policy|Trusted/.test(message.text()) && wrong.push(message.text()));
  await signIn(readFileSync(process.env.FASTPATH_KEY_FILE, "utf8"));
  // A keyboard step asks to close the tab. After that, Playwright answers no call that a step intercepts.
  const steps = {
    ...tableSteps, ...itemSteps, ...searchSteps, ...matchSteps, ...undoSteps, ...slipSteps, ...claimSteps, ...keySteps, ...backupSteps,
    ...keyboardSteps, ...pairSteps, ...rightsSteps,
  };
  for (const [name, step] of Object.entries(steps)) {
    console.log(name);
    await step().catch(async (error) => assert.fail(`${error.stack}\n${wrong}\n${(await page.innerText("body")).slice(0, 4000)}`));
    assert.equal(await page.locator("main img, dialog img").count(), 0);
    await page.unrouteAll();
  }
  assert.deepEqual(wrong, []);
});
