// Uses a page in Playwright as a person does, with the keyboard and the mouse. Playwright's own ways to fill a field or to
// choose an option press no key, so they also succeed where nobody could type.
import assert from "node:assert/strict";

const TYPED_LIMIT = 60; // Each key takes some milliseconds.

// Puts the text on the browser's clipboard, and presses Ctrl+V.
export async function paste(page, text) {
  await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await page.evaluate((copied) => navigator.clipboard.writeText(copied), text);
  await page.keyboard.press("Control+v");
}

// Replaces the text of a field. A long text is pasted.
export async function type(field, text) {
  const page = field.page();
  await field.click();
  if (await field.inputValue()) {
    await page.keyboard.press("Control+a");
    await page.keyboard.press("Backspace");
  }
  await (text.length > TYPED_LIMIT ? paste(page, text) : page.keyboard.type(text));
}

// Opens a list, and goes to the option with this text or value.
export async function choose(list, wanted) {
  const { keyboard } = list.page();
  const [from, to] = await list.evaluate(({ options, selectedIndex }, name) =>
    [selectedIndex, [...options].findIndex(({ text, value }) => text === name || value === name)], wanted);
  assert.ok(to >= 0, `there is no option ${wanted}`);
  await list.click();
  for (let steps = Math.abs(to - from); steps > 0; steps--) await keyboard.press(to > from ? "ArrowDown" : "ArrowUp");
  await keyboard.press("Enter");
}
