// Runs one statement of PartiQL. The statement is never in the page's address, so no link can run one.
import { call, keep, recall } from "./api.js";
import { ask, oneAtATime, openDialog, problemBox } from "./dialog.js";
import { button, card, el, empty, listen, quiet } from "./dom.js";
import { row } from "./fields.js";
import { plainItem, visible } from "./format.js";
import { grid, itemPages } from "./item_pages.js";
import { looksTyped, parseValue } from "./parse.js";
import { keysOf } from "./schema.js";
import { tablePage } from "./table_page.js";
import { write } from "./write.js";

const TOKEN = /--[^\n]*|\/\*[^]*?\*\/|'(?:[^']|'')*'|"(?:[^"]|"")*"|\w+|[<>=!]+|\S/g;

// Without comments. Each is a match, with its `index`.
const tokensOf = (statement) => [...statement.matchAll(TOKEN)].filter(([text]) => !/^(--|\/\*)/.test(text));
const wordsOf = (statement) => tokensOf(statement).map(([text]) => text);
const verbOf = (statement) => wordsOf(statement).find((word) => word !== "(")?.toUpperCase();
const unquoted = (name) => name.replace(/^"|"$/g, "").replaceAll('""', '"');

/** @param {string} statement @returns {string} */
function noteOfQuotes(statement) {
  const name = wordsOf(statement)
    .find((word, place, all) => /^"[^]+"$/.test(word) && /^([<>!]?=|<>?|>|:|between)$/i.test(all[place - 1] ?? ""));
  return name ? visible(`${name} in double quotes is an attribute's name. A string has single quotes: '${unquoted(name)}'.`) : "";
}

// The statement's table, and its index if it has one.
/** @param {string} statement @returns {string[]} */
function sourceOf(statement) {
  const words = wordsOf(statement);
  const place = words.findIndex((word) => /^(from|into|update)$/i.test(word));
  const [table, dot, index] = place < 0 ? [] : words.slice(place + 1);
  return [table, dot === "." && index].filter(Boolean).map(unquoted);
}

// Like DynamoDB, the node names no missing table, and calls a missing item a failed condition.
/** @param {string} statement @param {Error} error @returns {Error} */
function inPlainWords(statement, error) {
  const [table] = sourceOf(statement);
  const words = {
    ResourceNotFoundException: table && `There is no table ${visible(table)}.`,
    ConditionalCheckFailedException: "No item has this key and passes the other tests of WHERE. Nothing was changed.",
    DuplicateItemException: "An item with this key exists already. It was left as it is.",
  }[error.type];
  return words ? new Error(words) : error;
}

// They only order the columns, so a failure does no harm.
/** @param {string} statement @returns {Promise<string[]>} */
function keyNamesOf(statement) {
  const [TableName, index] = sourceOf(statement);
  return call("DescribeTable", { TableName })
    .then(({ Table }) => [...keysOf(Table, index), ...keysOf(Table)].map(({ name }) => name), () => []);
}

function parametersOf(text) {
  if (!text.trim()) return undefined;
  const { L: list } = parseValue(text);
  if (!list) throw new Error('The parameters are a list, such as ["ada", 12].');
  return list.length > 0 ? list : undefined;
}

/** @param {string} text @returns {string} */
function noteOfParameters(text) {
  try {
    return parametersOf(text)?.some(looksTyped)
      ? 'A parameter such as {"N": "5"} is a map here. Write the plain value, 5, or write the map into the statement.' : "";
  } catch {
    return ""; // Run reports it.
  }
}

// A result may be a part of an item, so it cannot be edited.
const showResult = (visit) => (item) => openDialog(visit, "Result", ({ form, close }) => {
  form.className = "wide";
  form.append(el("div.heading", el("h2", "Result"), button("Close", close)), el("pre", plainItem(item)));
});

async function selected(visit, request) {
  const read = async (NextToken, Limit) => {
    const answer = await call("ExecuteStatement", { ...request, NextToken, Limit });
    return { items: answer.Items, next: answer.NextToken };
  };
  const date = (atMs) => visit.date(atMs, () => visit.attempt(pages.load));
  const pages = itemPages(visit, read, { keyNames: await keyNamesOf(request.Statement), open: showResult(visit), date });
  await pages.load();
  return pages;
}

// A deletion succeeds also if its item does not exist. Only the old item tells which, and a key may lack the right to read it.
/** @param {object} request @returns {Promise<{ Items?: object[], outcome: string }>} */
async function deletion(request) {
  const tokens = tokensOf(request.Statement).filter(([text]) => text !== ";");
  const end = tokens.at(-1).index + tokens.at(-1)[0].length;
  const Statement = tokens.some(([text]) => /^returning$/i.test(text)) ? request.Statement
    : `${request.Statement.slice(0, end)} RETURNING ALL OLD *${request.Statement.slice(end)}`;
  try {
    const { Items = [] } = await write("ExecuteStatement", { ...request, Statement });
    if (Items.length === 0) return { outcome: "No item has this key. Nothing was deleted." };
    return { Items, outcome: "The statement was executed, and deleted this item." };
  } catch (error) {
    if (Statement === request.Statement || !(error.denied || error.type === "ValidationException")) throw error;
    await write("ExecuteStatement", request);
    return { outcome: "The statement was executed. It is not known whether an item had this key." };
  }
}

async function written(visit, request) {
  const { Items = [], outcome = "The statement was executed." } =
    await (verbOf(request.Statement) === "DELETE" ? deletion(request) : write("ExecuteStatement", request));
  return el("div", empty(outcome), Items.length > 0 && grid(Items, await keyNamesOf(request.Statement), showResult(visit))[0]);
}

export async function partiql({ table }, visit) {
  const draft = `statement ${table ?? ""}`;
  const kept = recall(draft);
  const statement = el("textarea", {
    ariaLabel: "Statement", rows: 5, required: true, spellcheck: false, placeholder: 'SELECT * FROM "orders" WHERE customer = ?',
    value: kept?.statement ?? (table ? `SELECT * FROM "${table.replaceAll('"', '""')}"` : ""),
  });
  const parameters = el("input", { value: kept?.parameters ?? "", placeholder: '["ada", 12]', autocomplete: "off", spellcheck: false });
  const [problem, results, note] = [problemBox(), el("div"), el("span.notes", { role: "status" })];
  const form = el("form.fields", statement, row(el("label.wide", "Parameters, one for each ?", parameters), el("button.primary", "Run")),
    note);
  const run = oneAtATime(visit, form, problem);
  let lastWrite;
  const execute = async (request) => {
    const reads = verbOf(request.Statement) === "SELECT"; // Anything else is sent as a write, which is safe for a read too.
    lastWrite = null;
    results.firstChild?.stop?.();
    results.replaceChildren();
    visit.date();
    results.append(await (reads ? selected : written)(visit, request)
      .catch((error) => Promise.reject(inPlainWords(request.Statement, error))));
    if (!reads) lastWrite = JSON.stringify(request);
  };
  const submit = () => run(async () => {
    const request = { Statement: statement.value, Parameters: parametersOf(parameters.value) };
    if (noteOfParameters(parameters.value)) throw new Error(noteOfParameters(parameters.value));
    if (JSON.stringify(request) !== lastWrite) return execute(request);
    return ask(visit, { title: "Run it again?", action: "Run again" }, [el("p", "This statement has just been executed.")], async () => {
      run(() => execute(request));
    });
  });
  const explain = () => note.textContent = noteOfParameters(parameters.value) || noteOfQuotes(statement.value);
  const input = () => {
    keep(draft, { statement: statement.value, parameters: parameters.value });
    explain();
  };
  explain();
  visit.date();
  listen(form, { submit, input });
  const content = card("PartiQL", quiet("SELECT, INSERT, UPDATE or DELETE. Ctrl+Enter runs it."), form, problem, results);
  return table ? tablePage(table, "partiql", content) : content;
}
