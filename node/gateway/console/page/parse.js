// Reads DynamoDB's typed values from text. No number ever becomes a JavaScript number. The plain notation is JSON with
// more forms, and format.js prints it:
//
//   value := STRING | NUMBER | true | false | null | [value, ...] | {STRING: value, ...}
//          | b64"BASE64"            a binary value
//          | <<value, ...>>         a set of strings, numbers or binary values
//          | {"fastpath:TYPE": ...} a mark of the command line: partition/model/json_marks.h
import { MARK, quoted } from "./format.js";

const DEPTH_LIMIT = 100; // DynamoDB JSON needs two levels for each of an item's 32.
const BLANKS = /\s*/y;
const NUMBER = /-?\d+(\.\d+)?([eE][+-]?\d+)?/y;
const WORDS = new Map([["true", { BOOL: true }], ["false", { BOOL: false }], ["null", { NULL: true }]]);

const typeOf = (value) => Object.keys(value)[0];

class Reader {
  at = 0;

  // DynamoDB JSON has no marks.
  constructor(text, hasMarks) {
    Object.assign(this, { text, hasMarks });
  }

  fail(what, at = this.at) {
    const lines = this.text.slice(0, at).split("\n");
    throw Object.assign(new Error(`Line ${lines.length}, column ${lines.at(-1).length + 1}: ${what}.`), { at });
  }

  match(pattern) {
    pattern.lastIndex = this.at;
    const found = pattern.exec(this.text)?.[0];
    this.at += found?.length ?? 0;
    return found;
  }

  take(token) {
    this.match(BLANKS);
    const found = this.text.startsWith(token, this.at);
    if (found) this.at += token.length;
    return found;
  }

  endWith(value) {
    this.match(BLANKS);
    return this.at === this.text.length ? value : this.fail("there is text after the end");
  }

  // Requires that the opening quote has been taken.
  string() {
    const start = this.at - 1;
    while (this.at < this.text.length && this.text[this.at] !== '"') this.at += this.text[this.at] === "\\" ? 2 : 1;
    try {
      return JSON.parse(this.text.slice(start, ++this.at));
    } catch {
      return this.fail("this string has no closing quote on its line, or a wrong escape", start);
    }
  }

  sequence(close, read) {
    if (this.take(close)) return [];
    const parts = [read()];
    while (this.take(",")) parts.push(read());
    return this.take(close) ? parts : this.fail(`a comma or ${close} is missing`);
  }

  map(depth) {
    const names = new Set();
    return Object.fromEntries(this.sequence("}", () => {
      if (!this.take('"')) this.fail("a name in double quotes is missing");
      const [start, name] = [this.at - 1, this.string()];
      if (names.has(name)) this.fail(`the name ${quoted(name)} appears twice`, start);
      names.add(name);
      return this.take(":") ? [name, this.value(depth)] : this.fail("a colon is missing");
    }));
  }

  mapOrMark(depth) {
    const start = this.at;
    const [, type] = this.hasMarks && this.take('"') && MARK.exec(this.string()) || [];
    if (!type) {
      this.at = start;
      return { M: this.map(depth) };
    }
    const wrong = () => this.fail(`the mark fastpath:${type} has a wrong value, or is not the only member`, start);
    if (!this.take(":") || type === "M" && !this.take("{")) wrong();
    const json = type === "M" ? { M: this.map(depth) } : this.value(depth);
    const content = type === "M" ? json.M : type === "B" ? json.S : json.L?.map((member) => member.S ?? wrong());
    return content !== undefined && this.take("}") ? { [type]: content } : wrong();
  }

  set(depth) {
    const start = this.at - 2;
    const members = this.sequence(">>", () => this.value(depth));
    const type = ["S", "N", "B"].find((known) => members.length > 0 && members.every((member) => typeOf(member) === known));
    if (!type) this.fail("a set needs at least one member, and only strings, only numbers or only binary values", start);
    return { [`${type}S`]: members.map((member) => member[type]) };
  }

  value(depth) {
    if (depth > DEPTH_LIMIT) this.fail("the value is nested too deeply");
    if (this.take('"')) return { S: this.string() };
    if (this.take('b64"')) return { B: this.string() };
    if (this.take("{")) return this.mapOrMark(depth + 1);
    if (this.take("[")) return { L: this.sequence("]", () => this.value(depth + 1)) };
    if (this.take("<<")) return this.set(depth + 1);
    for (const [word, value] of WORDS) {
      if (this.take(word)) return value;
    }
    return { N: this.match(NUMBER) ?? this.fail("a value is missing; a string needs double quotes") };
  }
}

// An error in the syntax has its offset in `at`.
export function parseValue(text) {
  const reader = new Reader(text, true);
  return reader.endWith(reader.value(0));
}

// The value that `json` describes, where `json` is DynamoDB JSON that was read as plain notation.
function described(json, name) {
  const wrong = () => {
    throw new Error(`The attribute ${quoted(name)} is not DynamoDB JSON, such as {"S": "text"} or {"N": "12"}.`);
  };
  const [[type, content] = [], ...more] = Object.entries(json.M ?? {});
  if (more.length > 0) wrong();
  switch (type) {
    case "S": case "N": case "B": return { [type]: content.S ?? wrong() };
    case "SS": case "NS": case "BS": return { [type]: content.L?.map((member) => member.S ?? wrong()) ?? wrong() };
    case "BOOL": return { BOOL: content.BOOL ?? wrong() };
    case "NULL": return { NULL: content.BOOL || wrong() };
    case "L": return { L: content.L?.map((part) => described(part, name)) ?? wrong() };
    case "M": return { M: describedMap(content.M ?? wrong()) };
    default: return wrong();
  }
}

const describedMap = (map) => Object.fromEntries(Object.entries(map).map(([name, json]) => [name, described(json, name)]));

// Whether a value of the plain notation has a part that reads like DynamoDB JSON, such as {"N": "5"}.
/** @param {object} value @returns {boolean} */
export function looksTyped(value) {
  try {
    return Boolean(described(value, ""));
  } catch {
    return Object.values(value.M ?? value.L ?? []).some(looksTyped);
  }
}

// The item itself is never a mark.
export function parseItem(text, withTypes) {
  const reader = new Reader(text, !withTypes);
  if (!reader.take("{")) throw new Error("An item begins with { and ends with }.");
  const item = reader.endWith(reader.map(1));
  return withTypes ? describedMap(item) : item;
}
