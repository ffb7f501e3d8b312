// Runs one statement of PartiQL. The statement is never in the page's address, so no link can run one.
import { call, keep, recall } from "./api.js";
import { ask, oneAtATime, openDialog, problemBox } from "./dialog.js";
import { button, card, el, empty, listen, quiet } from "./dom.js";
import { row } from "./fields.js";
import { plain } from "./format.js";
import { grid, itemPages } from "./item_pages.js";
import { looksTyped, parseValue } from "./parse.js";
import { tablePage } from "./table_page.js";
import { write } from "./write.js";

const BEFORE_FIRST_WORD = /^([\s(]|--[^\n]*|\/\*[^]*?\*\/)*/;
// Anything else is sent as a write, which is safe for a read too.
const isSelect = (statement) => /^select\b/i.test(statement.replace(BEFORE_FIRST_WORD, ""));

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
  form.append(el("div.heading", el("h2", "Result"), button("Close", close)), el("pre", plain({ M: item })));
});

async function selected(visit, request) {
  const pages = itemPages(visit, async (NextToken, Limit) => {
    const answer = await call("ExecuteStatement", { ...request, NextToken, Limit });
    return { items: answer.Items, next: answer.NextToken };
  }, [], showResult(visit));
  await pages.load();
  return pages;
}

async function written(visit, request) {
  const { Items = [] } = await write("ExecuteStatement", request);
  return el("div", empty("The statement was executed."), Items.length > 0 && grid(Items, [], showResult(visit))[0]);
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
    const reads = isSelect(request.Statement);
    lastWrite = null;
    results.firstChild?.stop?.();
    results.replaceChildren();
    results.append(await (reads ? selected : written)(visit, request));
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
  const input = () => {
    keep(draft, { statement: statement.value, parameters: parameters.value });
    note.textContent = noteOfParameters(parameters.value);
  };
  note.textContent = noteOfParameters(parameters.value);
  listen(form, { submit, input });
  const content = card("PartiQL", quiet("SELECT, INSERT, UPDATE or DELETE. Ctrl+Enter runs it."), form, problem, results);
  return table ? tablePage(table, "partiql", content) : content;
}
