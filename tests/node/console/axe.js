// Runs axe-core on the page as it is now. The browser's protocol brings it there, which the page's policy does not forbid.
import assert from "node:assert/strict";
import axe from "axe-core";

export async function checkAccessibility(page, name) {
  if (!await page.evaluate(() => "axe" in window)) await page.evaluate(axe.source);
  const found = await page.evaluate(async () => (await window.axe.run({ resultTypes: ["violations"], preload: false })).violations
    .flatMap(({ id, nodes }) => nodes.slice(0, 3).map(({ html, failureSummary }) => `${id}: ${html.slice(0, 200)} ${failureSummary}`)));
  assert.deepEqual(found, [], `axe-core, ${name}:\n${found.join("\n")}`);
}
