// Runs the TypeScript of client/hybrid/RECIPES.md. example_test.py compiles them to recipes.js.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { DynamoDBServiceException } from "@aws-sdk/client-dynamodb";
import { allow, autosave, create, fastpath, once, postgres, publish, read, remove, save } from "./recipes.js";

postgres.options.allowExitOnIdle = true;
const FIRST = { title: "Title", state: "draft", published: "", draft: "first", version: 1 };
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

// A busy machine can make a fresh read fail. The first answer from Fastpath must be right.
async function readFresh(key) {
  let found;
  const query = postgres.query;
  postgres.query = () => Promise.reject(new Error("fallback"));
  try {
    await eventually(() => read(key).then((proposal) => { found = proposal; return true; }, (error) => {
      assert.equal(error.message, "fallback");
    }));
  } finally {
    postgres.query = query;
  }
  return found;
}

async function createFresh(...values) {
  let version;
  await eventually(() => create(...values).then((result) => { version = result; return true; }, (error) => {
    assert.equal(error.name, "NotFreshException");
  }));
  return version;
}

async function projectedRow() {
  const key = await insert();
  assert.deepEqual(await readFresh(key), { ...FIRST, readOnly: false });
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

test("a read sees each save, without PostgreSQL", async () => {
  const key = await projectedRow();
  for (let seen = 1; seen <= Number(process.env.SAVES); ++seen) {
    assert.equal(await save(key, `Title ${seen}`, seen), seen + 1);
    assert.equal((await readFresh(key)).title, `Title ${seen}`);
  }
  assert.equal(await save(key, "from an old tab", 1), undefined);
});

test("without the daemon, writes go on and read asks PostgreSQL", async () => {
  const key = await projectedRow();
  await withoutDaemon(async () => {
    assert.ok(await autosave(key, "final", 1));
    assert.equal(await publish(key, "final", 1), 2);
    assert.ok(await autosave(key, "newer", 2));
    assert.deepEqual(await read(key), { ...FIRST, state: "published", published: "final", version: 2, readOnly: true });
    assert.equal(await read({ team: "demo", id: "none" }), undefined);
  });
  assert.deepEqual(await readFresh(key), { ...FIRST, state: "published", published: "final", draft: "newer", version: 2, readOnly: false });
  assert.equal(await autosave(key, "from an old tab", 1), false);
  await eventually(async () => (await row(key)).draft === "newer");
});

test("read hides no other refusal", () => assert.rejects(read({ team: "demo", id: "" }), { name: "ValidationException" }));

test("an autosave is read from Fastpath, and reaches PostgreSQL", async () => {
  const key = await projectedRow();
  assert.ok(await autosave(key, "it's '); -- ü", 1));
  assert.equal((await readFresh(key)).draft, "it's '); -- ü");
  await eventually(async () => (await row(key)).draft === "it's '); -- ü");
  await assert.rejects(autosave(key, "a\0b", 1), RangeError);
});

test("one of many publishers wins", async () => {
  const key = await projectedRow();
  const versions = await Promise.all(many(8, (_, index) => publish(key, `text ${index}`, 1)));
  assert.deepEqual(versions.filter(Boolean), [2]);
  assert.equal((await readFresh(key)).published, `text ${versions.indexOf(2)}`);
});

test("a deleted proposal leaves no item, published or not, and takes no autosave", async () => {
  for (const published of [0, 1, 0, 1]) {
    const key = await projectedRow();
    await autosave(key, "secret", 1);
    if (published) await publish(key, "secret", 1);
    assert.equal(await remove(key, 7), undefined);
    assert.ok(await remove(key, 1 + published));
    assert.equal(await readFresh(key), undefined);
    assert.equal(await autosave(key, "more", 2), false);
    assert.equal((await fastpath.get({ TableName: "proposals", Key: key })).Item, undefined);
  }
});

test("a new owner of a key gets no old draft, also after the daemon was down", async () => {
  const key = await projectedRow();
  assert.equal(await createFresh(key, "Mine", "grace"), undefined);
  await withoutDaemon(async () => {
    await autosave(key, "secret", 1);
    assert.ok(await remove(key, 1));
    assert.ok(await autosave(key, "late secret", 1));
    await assert.rejects(create(key, "Mine", "grace"), { name: "NotFreshException" });
    assert.equal(await row(key), undefined);
  });
  const version = await createFresh(key, "Mine", "grace");
  assert.equal(await autosave(key, "from an old tab", 1), false);
  assert.deepEqual(await readFresh(key), { ...FIRST, title: "Mine", draft: "", version, readOnly: false });
  assert.equal((await row(key)).draft, "");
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

test("read asks PostgreSQL while the node is starting", async (context) => {
  const key = await projectedRow();
  const starting = new DynamoDBServiceException({ name: "ServiceUnavailableException", $fault: "client", $metadata: { httpStatusCode: 503 } });
  context.mock.method(fastpath, "get", () => Promise.reject(starting));
  assert.deepEqual(await read(key), { ...FIRST, readOnly: true });
});

test("read asks PostgreSQL while the node is frozen", async () => {
  const key = await projectedRow();
  await whileFrozen(process.env.NODE_PID, async () => {
    assert.deepEqual(await Promise.race([read(key), pause(60000, undefined, { ref: false })]), { ...FIRST, readOnly: true });
  });
});
