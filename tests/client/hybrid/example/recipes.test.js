// Runs the TypeScript of cluster/manual/postgresql/RECIPES.md. example_test.py compiles them to recipes.js.
import assert from "node:assert/strict";
import { createHash, randomUUID } from "node:crypto";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { DynamoDBServiceException } from "@aws-sdk/client-dynamodb";
import { allow, autosave, create, fastpath, once, postgres, publish, read, remove, save, signIn, signOut, userOf } from "./recipes.js";

postgres.options.allowExitOnIdle = true;
const rowIds = new Map();
const seed = (key) => ({ text: "first", row: rowIds.get(key) });
const first = (key) => ({ title: "Title", state: "draft", published: "", draft: seed(key), version: 1 });
const recordKey = (key) => ({ id: `once#${createHash("sha256").update("ada").digest("hex")}#${key}` });
const many = (count, call) => Array.from({ length: count }, call);
const row = async ({ id }) => (await postgres.query("SELECT * FROM proposals WHERE id = $1", [id])).rows[0];

async function eventually(holds) {
  for (const until = Date.now() + 120000; !await holds(); await pause(50)) assert.ok(Date.now() < until, `${holds}`);
}

async function insert() {
  const key = { team: "o'brien, \"{x}\"", id: randomUUID() };
  await postgres.query("INSERT INTO proposals (team, id, title, editor, draft) VALUES ($1, $2, 'Title', 'ada', 'first')",
    [key.team, key.id]);
  rowIds.set(key, (await row(key)).row_id);
  return key;
}

// A busy machine can make a fresh read fail. The first answer from Fastpath must be right.
async function readFresh(key) {
  let found;
  const query = postgres.query;
  postgres.query = () => Promise.reject(new Error("fallback"));
  try {
    await eventually(() => read(key).then((proposal) => { found = proposal; return !found?.mayBeOld; }, (error) => {
      assert.equal(error.message, "fallback");
    }));
  } finally {
    postgres.query = query;
  }
  return found;
}

async function projectedRow() {
  const key = await insert();
  assert.deepEqual(await readFresh(key), { ...first(key), mayBeOld: false });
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
  let draft;
  await withoutDaemon(async () => {
    draft = await autosave(key, "final", seed(key));
    assert.equal(await publish(key, "final", 1), 2);
    draft = await autosave(key, "newer", draft);
    await assert.rejects(autosave(key, "on the old row", seed(key)), { theirs: draft });
    assert.deepEqual(await read(key), { ...first(key), state: "published", published: "final", version: 2, mayBeOld: true });
    assert.equal(await read({ team: "demo", id: "none" }), undefined);
  });
  assert.deepEqual(await readFresh(key), { ...first(key), state: "published", published: "final", draft, version: 2, mayBeOld: false });
  await eventually(async () => (await row(key)).draft === "newer");
});

test("read hides no other refusal", () => assert.rejects(read({ team: "demo", id: "" }), { name: "ValidationException" }));

test("an autosave is read from Fastpath, and reaches PostgreSQL", async () => {
  const key = await projectedRow();
  assert.ok(await autosave(key, "it's '); -- ü", seed(key)));
  assert.equal((await readFresh(key)).draft.text, "it's '); -- ü");
  await eventually(async () => (await row(key)).draft === "it's '); -- ü");
  await assert.rejects(autosave(key, "a\0b", seed(key)), RangeError);
});

test("one of many editors wins, and the others get its text", async () => {
  const key = await projectedRow();
  const outcomes = await Promise.allSettled(many(8, (_, index) => autosave(key, `text ${index}`, seed(key))));
  const { draft } = await readFresh(key);
  assert.equal(outcomes.filter((each) => each.value).length, 1);
  for (const { value, reason } of outcomes) assert.deepEqual(value ?? reason.theirs, draft);
  assert.deepEqual(await autosave(key, draft.text, seed(key)), draft); // As after a lost answer.
  await save(key, "Renamed", 1);
  await readFresh(key);
  const undone = await autosave(key, "first", draft);
  await fastpath.update({ TableName: "proposals", Key: key, UpdateExpression: "SET draft = :text", ExpressionAttributeValues: { ":text": "forced" } });
  await assert.rejects(autosave(key, "mine", undone), { theirs: { ...undone, text: "forced" } });
});

test("a NULL draft can be edited", async () => {
  const key = { team: "demo", id: randomUUID() };
  await postgres.query("INSERT INTO proposals (team, id, title, editor, draft) VALUES ($1, $2, 'Title', 'ada', NULL)", [key.team, key.id]);
  assert.equal((await autosave(key, "text", (await readFresh(key)).draft)).text, "text");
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
    await autosave(key, "secret", seed(key));
    if (published) await publish(key, "secret", 1);
    assert.equal(await remove(key, 7), undefined);
    assert.ok(await remove(key, 1 + published));
    assert.equal(await readFresh(key), undefined);
    await assert.rejects(autosave(key, "more", seed(key)), { theirs: undefined, message: /deleted/ });
    assert.equal((await fastpath.get({ TableName: "proposals", Key: key })).Item, undefined);
  }
});

test("a new owner of a key gets no old draft, also after the daemon was down", async () => {
  const key = await projectedRow();
  assert.equal(await create(key, "Mine", "grace"), undefined);
  let version;
  await withoutDaemon(async () => {
    const secret = await autosave(key, "secret", seed(key));
    assert.ok(await remove(key, 1));
    assert.ok(await autosave(key, "late secret", secret));
    version = await create(key, "Mine", "grace");
    await assert.rejects(autosave(key, "too early", (await read(key)).draft), { theirs: undefined, message: /not copied/ });
  });
  const found = await readFresh(key);
  assert.deepEqual(found, { ...first(key), title: "Mine", draft: { text: "", row: (await row(key)).row_id }, version, mayBeOld: false });
  await assert.rejects(autosave(key, "from an old tab", { ...seed(key), text: "" }), { theirs: undefined });
  assert.equal((await row(key)).draft, "");
  assert.ok(await autosave(key, "my own", found.draft));
  await eventually(async () => (await row(key)).draft === "my own");
});

test("once runs the work once", async () => {
  let runs = 0;
  const work = async () => ({ run: ++runs });
  await Promise.allSettled(many(20, () => once("ada", "a", "request", work)));
  assert.deepEqual(await once("ada", "a", "request", work), { run: 1 });
  await assert.rejects(once("ada", "", "request", work), /no idempotency key/);
  await assert.rejects(once("ada", "a", "other", work), /another request/);
  await once("ada", "b", "request", () => assert.rejects(once("ada", "b", "request", work), /under way/));
  assert.equal(await once("ada", "b", "request", work), undefined);
  assert.equal(runs, 1);
  assert.deepEqual(await once("grace", "a", "request", work), { run: 2 });
});

test("long work keeps its record", async () => {
  const expires = async () => (await fastpath.get({ TableName: "guards", Key: recordKey("long"), ConsistentRead: true })).Item?.expires;
  await once("ada", "long", "request", async () => {
    const before = await expires();
    await eventually(async () => await expires() > before);
    await assert.rejects(once("ada", "long", "request", assert.fail), /under way/);
  }, 6);
});

test("a session ends by its time or a sign-out", async () => {
  const token = await signIn("ada");
  assert.equal(await userOf(token), "ada");
  await signOut(token);
  for (const ended of [token, await signIn("ada", -60), ""]) assert.equal(await userOf(ended), undefined);
});

test("an attempt whose record has expired does not replace the next one's result", async () => {
  const late = await once("ada", "c", "request", async () => {
    await fastpath.update({ TableName: "guards", Key: recordKey("c"), UpdateExpression: "SET expires = :past",
      ExpressionAttributeValues: { ":past": Math.floor(Date.now() / 1000) - 60 } });
    await once("ada", "c", "request", async () => "second");
    return "first";
  });
  assert.equal(late, "second");
  assert.equal(await once("ada", "c", "request", async () => "third"), "second");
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
  assert.deepEqual(await read(key), { ...first(key), mayBeOld: true });
});

test("read asks PostgreSQL while the node is frozen", async () => {
  const key = await projectedRow();
  await whileFrozen(process.env.NODE_PID, async () => {
    assert.deepEqual(await Promise.race([read(key), pause(60000, undefined, { ref: false })]), { ...first(key), mayBeOld: true });
  });
});
