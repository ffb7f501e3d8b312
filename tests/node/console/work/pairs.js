// The state of a paired table. The steps write the records of client/hybrid/state/records.h, as a daemon would.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { MARKUP, fastpath, page, picture, put, reload, sees, visit } from "./driver.js";

const list = (...texts) => ({ L: texts.map((S) => ({ S })) });
const record = (name, fields) => ({ key: { S: `shop/${name}` }, ...fields });
const status = (fields, ageS = 0) => record("status", { at: { N: `${Math.round(Date.now() / 1000) - ageS}` }, following: { BOOL: true },
  health: { S: "follows" }, lag_ms: { N: "45000" }, lags: list("45000 other", "2 "), warnings: list(), errors: list(), ...fields });
const LEASE = record("lease", { holder: { S: "db-2, process 4711" } });
const recentError = (mapping, text) => `${Math.round(Date.now() / 1000) + 3600} ${mapping} ${text}`; // It stays recent.
let space;
const mapping = (fields) => record("mapping/orders", { state: { S: "live" }, space, verified: { N: "1798500000" }, ...fields });

// A daemon renews its report, which would else be old after 20 s. One that a step has dated far off stays so.
function renewReport() {
  const nowS = Math.round(Date.now() / 1000);
  execFile(`${process.env.FASTPATH_BIN}/fastpath`, ["item", "update", "fastpath_pair", "--key", '"shop/status"', "--set", `at=${nowS}`,
    "--where", `"at" BETWEEN ${nowS - 100} AND ${nowS}`]);
}
let renewing;

async function shows(verdict, text, ...records) {
  put("fastpath_pair", status(), mapping());
  if (records.length > 0) put("fastpath_pair", ...records);
  await visit("pair", { table: "orders" });
  await page.locator("#view", { hasText: text, has: page.locator(".heading .badge").getByText(verdict, { exact: true }) }).waitFor();
}

export const pairSteps = {
  async "a paired table shows its state"() {
    await visit("pair", { table: "orders" });
    await sees("#view", "No pair");
    fastpath("table create fastpath_pair --partition-key key:S --ttl expires");
    renewing = setInterval(renewReport, 4000).unref();
    space = { N: `${JSON.parse(fastpath("--json table describe orders")).space}` };
    await shows("needs attention", /no daemon is active. What to do: start.*not following.*was live/);
    await shows("healthy", /db-2.*ordersorderslive.*2 ms/, LEASE, record("mapping/other", { state: { S: "stopped" }, space: { N: "1" } }));
    await picture("pair");
    await shows("needs attention", /report is \d+ min old.*was live/, status({}, 120));
    await shows("needs attention", /clock is ahead/, status({}, -3600));
    await shows("needs attention", /has no news/, status({ following: { BOOL: false }, health: { S: "has no news of PostgreSQL" } }));
    await shows("needs attention", /31 s behind/, status({ lags: list("31000 orders", "2 ") }));
    await shows("needs attention", /<img/, status({ warnings: list(MARKUP) }));
    await shows("needs attention", /differences from PostgreSQL: 3/, mapping({ differences: { N: "3" } }));
    await shows("needs attention", /is repairing: a column/, mapping({ state: { S: "filling" }, repair: { S: "a column has changed" } }));
    await shows("needs attention", /2 of about 5 rows/, mapping({ state: { S: "filling" }, rows: { N: "2" }, expected: { N: "5" } }));
    await shows("needs attention", /is stopped: its table is gone. What to do.*rows set aside: 1. What to do.*Last error of orders.*do: this/,
      mapping({ state: { S: "stopped" }, reason: { S: "its table is gone" } }), record("aside/orders/id=7", { mapping: { S: "orders" } }),
      status({ errors: list(recentError("orders", "it failed. What to do: this")) }));
    await picture("pair-troubled");
    await visit("items", { table: "orders" });
    await sees(".banner", "its mapping orders is stopped");
    fastpath('item delete fastpath_pair --key "shop/aside/orders/id=7"');
  },
  async "only the present trouble has a remedy, and a copy that fails is not live"() {
    const errors = list("1700000000 orders it was locked", recentError("", "cannot connect. What to do: start PostgreSQL"));
    await shows("needs attention", /is stopped.*Last error.*cannot connect/, status({ errors }), mapping({ state: { S: "stopped" } }));
    assert.doesNotMatch(await page.textContent("#view"), /locked|start PostgreSQL/);
    const owed = { M: { orders: { M: { waiting: { N: "0" }, lag_ms: { N: "0" } } } } };
    await shows("needs attention", /does not follow: cannot connect. What to do: start PostgreSQL.*ordersnot known–0/,
      status({ errors, owed, following: { BOOL: false }, health: { S: "does not follow: look at the log" } }));
    await picture("pair-without-postgres");
    const sql = { M: { lag_ms: { N: "400" }, error: { S: "cannot connect" }, tables: { M: { orders: { M: { state: { S: "live" } } } } } } };
    await shows("needs attention", /is not being updated: cannot connect.*ordersfailing/, status({ sql }));
  },
  async "a table that is written behind is listed without a daemon's report"() {
    fastpath("table create drafts --partition-key id:S --write-behind draft");
    const own = { N: `${JSON.parse(fastpath("--json table describe drafts")).space}` };
    put("fastpath_pair", status({}, 120), record("mapping/drafts", { state: { S: "live" }, space: own }));
    await visit("pair", { table: "drafts" });
    await sees("tr", /^draftsnot known–––$/);
    fastpath('item delete fastpath_pair --key "shop/mapping/drafts"');
    fastpath("table delete drafts");
  },
  async "the list of tables marks one whose mapping stops"() {
    put("fastpath_pair", status(), mapping());
    await visit("tables");
    await sees("tr", /^ordersactive/);
    put("fastpath_pair", mapping({ state: { S: "stopped" } }));
    await sees("tr", /^ordersneeds attention/);
  },
  async "the overview leads to one page for all mappings and tables in SQL"() {
    const copy = (state, error = "") => ({ M: { state: { S: state }, error: { S: error } } });
    const sql = { M: { lag_ms: { N: "400" }, tables: { M: { things: copy("live"), orders: copy("failed", "a constraint refuses") } } } };
    const owed = { M: { orders: { M: { waiting: { N: "12" }, lag_ms: { N: "300" } } } } };
    put("fastpath_pair", status({ sql, owed }), mapping(), record("mapping/gone", { state: { S: "stopped" }, cause: { S: "left" } }));
    await visit("overview");
    await sees("[aria-label=Cluster]", "Needs attention");
    await page.locator("tr", { hasText: "its mapping other is stopped" }).getByRole("link", { name: "Pair" }).click();
    for (const row of [/^ordersorderslive.*2 ms/, /^other–stopped/, /^orderslive300 ms12/, /^thingslive400 ms/, /^ordersfailed–a con/]) {
      await sees("tr", row);
    }
    assert.doesNotMatch(await page.textContent("#view"), /mapping gone/);
    await picture("pairs");
  },
  async "a state that cannot be refreshed stops being healthy"() {
    await shows("healthy", /live/);
    await page.route("**/console/api", () => {}); // No call is answered.
    await sees("#age", "s old");
    await sees(".badge", "was healthy");
    assert.equal(await page.locator(".badge.good").count(), 0);
    clearInterval(renewing);
    await page.unrouteAll();
    await reload();
  },
};
