// Runs the blocks of client/hybrid/RECIPES.md. example_test.py compiles them to recipes.js.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { allow, autosave, create, fastpath, once, postgres, projected, publish, read, remove } from "./recipes.js";

postgres.options.allowExitOnIdle = true;
const many = (count, call) => Array.from({ length: count }, call);
const row = async ({ id }) => (await postgres.query("SELECT * FROM proposals WHERE id = $1", [id])).rows[0];

async function eventually(holds) {
  for (const until = Date.now() + 120000; !await holds(); await pause(50)) assert.ok(Date.now() < until, `${holds}`);
}

async function insert() {
  const key = { team: "o'brien, \"{x}\"", id: randomUUID() };
  await postgres.query("INSERT INTO proposals (team, id, title, editor, draft) VALUES ($1, $2, 'Title', 'ada', 'first')", [key.team, key.id]);
  return key;
}

async function projectedRow() {
  const key = await insert();
  await eventually(projected);
  return key;
}

async function whileFrozen(pid, work) {
  process.kill(Number(pid), "SIGSTOP");
  try {
    await work();
  } finally {
    process.kill(Number(pid), "SIGCONT");
  }
}
const withoutDaemon = (work) => whileFrozen(process.env.PAIR_PID, work);

test("read asks PostgreSQL for a row that has not arrived", () => withoutDaemon(async () => {
  assert.deepEqual(await read(await insert()), { title: "Title", state: "draft", published: "", draft: "first", version: 1 });
  assert.equal(await read({ team: "demo", id: "none" }), undefined);
}));

test("an autosave is read from Fastpath alone, and reaches PostgreSQL", async (context) => {
  const key = await projectedRow();
  assert.equal((await read(key)).draft, "first");
  assert.ok(await autosave(key, "it's '); -- ü", 1));
  const query = context.mock.method(postgres, "query");
  assert.equal((await read(key)).draft, "it's '); -- ü");
  assert.equal(query.mock.calls.length, 0);
  await eventually(async () => (await row(key)).draft === "it's '); -- ü");
  await assert.rejects(autosave(key, "a\0b", 1), RangeError);
});

test("a draft does not bring a deleted proposal back", async () => {
  const key = await projectedRow();
  await autosave(key, "left over", 1);
  await eventually(async () => (await row(key)).draft === "left over");
  await postgres.query("DELETE FROM proposals WHERE id = $1", [key.id]);
  await eventually(projected);
  assert.equal(await read(key), undefined);
  assert.equal(await autosave(key, "more", 1), false);
});

test("publish takes a draft that PostgreSQL lacks, and a newer autosave stays a draft", async () => {
  const key = await projectedRow();
  await withoutDaemon(async () => {
    await autosave(key, "final", 1);
    assert.equal(await publish(key, 1), 2);
    assert.ok(await autosave(key, "newer", 2));
    assert.deepEqual(await read(key, 2), { title: "Title", state: "published", published: "final", draft: "newer", version: 2 });
  });
  await eventually(projected);
  assert.equal((await read(key)).published, "final");
  assert.equal(await autosave(key, "from an old tab", 1), false);
  await eventually(async () => (await row(key)).draft === "newer");
  assert.equal((await row(key)).published, "final");
});

test("a slow publish does not write its draft over a newer one", async (context) => {
  const key = await projectedRow();
  await autosave(key, "older", 1);
  const get = fastpath.get.bind(fastpath);
  context.mock.method(fastpath, "get", async (request) => {
    const answer = await get(request);
    await autosave(key, "newer", 1);
    await eventually(async () => (await row(key)).draft === "newer");
    return answer;
  });
  assert.equal(await publish(key, 1), 2);
  assert.equal((await row(key)).draft, "newer");
});

test("a refused publish loses no draft", async () => {
  const key = await projectedRow();
  await withoutDaemon(async () => {
    await autosave(key, "kept", 1);
    assert.equal(await publish(key, 7), undefined);
  });
  await eventually(async () => (await row(key)).draft === "kept");
  assert.equal((await row(key)).state, "draft");
});

test("one of many publishers wins, also without an autosave", async () => {
  const key = await projectedRow();
  assert.deepEqual((await Promise.all(many(8, () => publish(key, 1)))).filter(Boolean), [2]);
  assert.equal((await row(key)).published, "first");
});

test("a deleted proposal leaves no item, published or not", async () => {
  const keys = await Promise.all(many(10, projectedRow));
  for (const [index, key] of keys.entries()) {
    await autosave(key, "secret", 1);
    if (index % 2) await publish(key, 1);
    await postgres.query("DELETE FROM proposals WHERE id = $1", [key.id]);
  }
  await eventually(projected);
  for (const Key of keys) assert.equal((await fastpath.get({ TableName: "proposals", Key, ConsistentRead: true })).Item, undefined);
});

test("a new owner of a key gets no old draft, also while the daemon is down", async () => {
  const key = await projectedRow();
  await withoutDaemon(async () => {
    await autosave(key, "secret", 1);
    assert.equal(await create(key, "Mine", "grace"), undefined);
    assert.equal(await remove(key, 7), false);
    assert.ok(await remove(key, 1));
    await autosave(key, "late secret", 1);
    assert.equal((await read(key, await create(key, "Mine", "grace"))).draft, "");
  });
  await eventually(projected);
  assert.equal(await autosave(key, "from an old tab", 1), false);
  const { title, draft, version } = await read(key);
  assert.deepEqual([title, draft, (await row(key)).draft], ["Mine", "", ""]);
  assert.ok(await autosave(key, "my own", version));
  await eventually(async () => (await row(key)).draft === "my own");
});

test("once runs the work once", async () => {
  let runs = 0;
  const work = async () => ({ run: ++runs });
  await Promise.allSettled(many(20, () => once("a", "request", work)));
  assert.deepEqual(await once("a", "request", work), { run: 1 });
  await assert.rejects(once("a", "other", work), /another request/);
  await once("b", "request", () => assert.rejects(once("b", "request", work), /under way/));
  assert.equal(await once("b", "request", work), undefined);
  assert.equal(runs, 1);
});

test("an attempt whose record has expired does not replace the next one's result", async () => {
  await once("c", "request", async () => {
    await fastpath.update({ TableName: "guards", Key: { id: "once#c" }, UpdateExpression: "SET expires = :past",
      ExpressionAttributeValues: { ":past": Math.floor(Date.now() / 1000) - 60 } });
    await once("c", "request", async () => "second");
    return "first";
  });
  assert.equal(await once("c", "request", async () => "third"), "second");
});

test("allow passes exactly the limit in each window", async (context) => {
  let now = Math.floor(Date.now() / 60000) * 60000 + 45000;
  context.mock.method(Date, "now", () => now);
  const answers = await Promise.all(many(30, () => allow("ada", 10, 60)));
  assert.equal(answers.filter((each) => each.allowed).length, 10);
  assert.deepEqual(await allow("ada", 10, 60), { allowed: false, retryAfterSeconds: 15 });
  assert.ok((await allow("grace", 10, 60)).allowed);
  now += 15000;
  assert.ok((await allow("ada", 10, 60)).allowed);
});

test("read asks PostgreSQL while the node is frozen", async () => {
  const key = await projectedRow();
  await whileFrozen(process.env.NODE_PID, async () => {
    assert.equal((await Promise.race([read(key), pause(60000, undefined, { ref: false })])).draft, "first");
  });
});
