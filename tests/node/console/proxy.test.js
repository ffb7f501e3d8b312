// The console behind a proxy that serves several paths of one origin. console_test.py starts the node.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { test } from "node:test";
import { chromium } from "playwright-core";
import { type } from "./person.js";

const { CHROMIUM, CONSOLE, FASTPATH_KEY_FILE } = process.env;

// The path /renamed/ replaces the header Host, and /guarded/ wants a password of its own.
function forward(asked, answer) {
  const [, place, path] = asked.url.match(/^\/([^/]*)\/?(.*)/);
  if (place === "console") return answer.writeHead(404).end();
  if (place === "guarded" && asked.headers.authorization?.startsWith("AWS4")) return answer.writeHead(401).end("<h1>401</h1>");
  const headers = { ...asked.headers, forwarded: "for=127.0.0.1", ...place === "renamed" && { host: CONSOLE } };
  return asked.pipe(request(`http://${CONSOLE}/${path}`, { method: asked.method, headers },
    (got) => got.pipe(answer.writeHead(got.statusCode, got.headers))));
}

test("the console behind a proxy", async (context) => {
  const proxy = createServer(forward);
  await new Promise((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  const browser = await chromium.launch({ executablePath: CHROMIUM,
    args: ["--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--disable-gpu"] });
  context.after(() => browser.close().finally(() => proxy.close()));
  const page = await browser.newPage({ viewport: { width: 640, height: 600 } });
  page.setDefaultTimeout(60000);
  const open = (path) => page.goto(`http://127.0.0.1:${proxy.address().port}/${path}`);
  const sees = (text) => page.getByText(text).waitFor();
  const statement = page.getByLabel("Statement");
  const signIn = async (path) => {
    await open(path);
    await type(page.getByLabel("Access key ID"), readFileSync(FASTPATH_KEY_FILE, "utf8").trim());
    await page.keyboard.press("Enter");
  };

  await open("prod");
  await sees('must end in "/"');
  await signIn("staging/#partiql");
  await type(statement, "DELETE FROM orders");
  assert.equal(await page.isVisible("#unloaded"), false);
  await page.evaluate(() => sessionStorage.setItem("another program", "1"));

  await signIn("prod/#partiql"); // It has neither the key nor the statement of the other path.
  assert.equal(await statement.inputValue(), "");
  await page.click("#sign-out");
  await open("staging/#partiql");
  assert.equal(await statement.inputValue(), "DELETE FROM orders");
  await page.click("#sign-out");
  assert.deepEqual(await page.evaluate(() => Object.keys(sessionStorage)), ["another program"]);

  await signIn("renamed/#tables");
  await sees("header Host unchanged");
  await signIn("guarded/#tables");
  await sees("must not ask for a password");
});
