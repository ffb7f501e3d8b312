// Drives the browser for the steps of this folder. They judge the data by the command line, never by the page.
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { chromium } from "playwright-core";
import { checkAccessibility } from "../axe.js";
import { choose, type } from "../person.js";

const { CHROMIUM, CONSOLE, FASTPATH_BIN, FASTPATH_PICTURES, FASTPATH_TLS_CA } = process.env;
const ORIGIN = `${FASTPATH_TLS_CA ? "https" : "http"}://${CONSOLE}`;
export const MARKUP = "<img src=x onerror=alert(1)>\"'&amp;#?</td>é";
export const DIGITS = "12345678901234567890123456789012345678";

export const fastpath = (words, input) => execFileSync(`${FASTPATH_BIN}/fastpath`,
  `${words.startsWith("--timeout") ? "" : "--timeout 60 "}${words}`.split(" "), { input, encoding: "utf8", stdio: "pipe", maxBuffer: 16 << 20 }).trim();
export const put = (table, ...items) => fastpath(`--typed import ${table} -`, items.map((item) => JSON.stringify(item)).join("\n"));
export const stored = (table) => fastpath(`--typed export --quiet ${table} -`).split("\n").filter(Boolean).map((line) => JSON.parse(line));

// The browser reaches nothing but the node.
export const browser = await chromium.launch({ executablePath: CHROMIUM,
  args: ["--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--disable-gpu"] });
// A small window is drawn faster. A page that owns its context would close without asking.
export const page = await (await browser.newContext({ viewport: { width: 640, height: 600 }, ignoreHTTPSErrors: true })).newPage();
page.setDefaultTimeout(120000); // A late answer on a busy machine needs attention for a minute.

// An open dialog hides all that is behind it.
const front = () => page.locator("dialog, body").last();
export const field = (label) => front().getByLabel(label, { exact: true });
export const control = (name) => front().locator(`button[aria-label="${name}"], button:text-is("${name}")`).first();
export const press = (name) => control(name).click();
export const sees = (place, hasText) => page.locator(place, { hasText }).first().waitFor();
export const refused = (text) => sees(".problem", text);
export const closed = () => page.locator("dialog").first().waitFor({ state: "detached" });
export const column = (number) => page.locator(`td:nth-child(${number})`).allTextContents();

const shown = () => page.locator("#view > *, #problem:visible").first().waitFor();

export const reload = () => page.reload().then(shown);

// Enters the page's address. An open dialog may refuse that, so it is closed first.
export async function visit(name, parameters = {}) {
  while (await page.locator("dialog").count() > 0) await front().getByRole("button", { name: /^(Close|Cancel)$/ }).click();
  const address = `${ORIGIN}/#${name}?${new URLSearchParams(parameters)}`;
  if (address === page.url()) return reload();
  const change = await page.evaluateHandle(() => ({ seen: new Promise((done) => addEventListener("hashchange", () => done())) }));
  await page.goto(address);
  await change.evaluate(({ seen }) => seen);
  return shown();
}

// Sets the page's clock ahead, until the next reload. Its calls are still signed with the true time.
export const ageBy = (seconds) => page.evaluate((ms) => {
  const [{ now }, { toISOString }] = [Date, Date.prototype];
  Date.now = () => now() + ms;
  Date.prototype.toISOString = function () {
    return toISOString.call(new Date(this - ms));
  };
}, 1000 * seconds);

export async function signIn(line) {
  if (await page.isVisible("#sign-out")) await page.click("#sign-out");
  else await page.goto(`${ORIGIN}/#tables`);
  await type(page.getByLabel("Access key ID"), line.trim());
  await press("Sign in");
}

export const byId = (items) => [...items].sort((a, b) => a.id.S.localeCompare(b.id.S));
export const search = (table, ...filters) =>
  visit("items", { table, filters: JSON.stringify(filters.map(([name, is, value = "", end]) => ({ name, is, type: "", value, end }))) });

export async function download(format) {
  await press("Download");
  await choose(field("Format"), format);
  await picture("download");
  const [file] = await Promise.all([page.waitForEvent("download"), sees("#notice", "Downloaded"), press("Download")]);
  await closed();
  return readFileSync(await file.path(), "utf8");
}

export async function upload(text) {
  await press("Upload");
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), field("File").press("Space")]);
  await chooser.setFiles({ name: "items", mimeType: "text/plain", buffer: Buffer.from(text) });
}

// Gives the page's next call of `operation` to `handle`.
export async function intercept(operation, handle) {
  const handler = async (route) => {
    if (!route.request().headers()["x-amz-target"].endsWith(`.${operation}`) || handler.used) return route.fallback();
    handler.used = true;
    return handle(route);
  };
  await page.route("**/console/api", handler);
}
// Runs `act` after the page has made its checks, just before its write arrives.
export const justBefore = (operation, act) => intercept(operation, (route) => {
  act(route);
  return route.continue();
});
export const loseAnswer = (operation) => intercept(operation, async (route) => {
  await route.fetch();
  await route.abort("timedout");
});

// Checks the view with axe-core. With FASTPATH_PICTURES=FOLDER, takes a picture in a wide and in a narrow window.
export async function picture(name) {
  await checkAccessibility(page, name);
  for (const [width, suffix] of FASTPATH_PICTURES ? [[375, "-narrow"], [1280, ""]] : []) {
    await page.setViewportSize({ width, height: 720 });
    await page.screenshot({ path: `${FASTPATH_PICTURES}/${name}${suffix}.png`, fullPage: await page.locator("dialog").count() === 0 });
  }
}
