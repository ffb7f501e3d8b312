// Numbers and DynamoDB's typed values as text.

export const NONE = "–";

export const count = (number) => number?.toLocaleString("en", { maximumFractionDigits: number < 10 ? 1 : 0 }) ?? NONE;
export const plural = (number, noun) => `${count(number)} ${noun}${number === 1 ? "" : "s"}`;

function scaled(number, units) {
  const [unit, size] = Object.entries(units).findLast(([, least], place) => place === 0 || number >= least);
  return number === undefined ? NONE : `${count(number / size)} ${unit}`;
}
export const bytes = (number) => scaled(number, { B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40 });
export const duration = (ms) => scaled(ms, { ms: 1, s: 1e3, min: 6e4, h: 36e5, d: 864e5 });
export const briefTime = (ms) => scaled(1000 * ms, { "µs": 1, ms: 1e3, s: 1e6 });
export const utc = (seconds) => seconds === undefined ? NONE : new Date(1000 * seconds).toISOString().slice(0, 19).replace("T", " ");

// Escapes control characters, and those that are invisible or turn the text around.
const HIDDEN = /[\p{Cc}\p{Bidi_Control}\u200b\u2028\u2029\ufeff]/gu;
export const visible = (text) => text.replace(HIDDEN, (found) =>
  ({ "\n": "\\n", "\t": "\\t" })[found] ?? `\\u${found.charCodeAt(0).toString(16).padStart(4, "0")}`);

export const quoted = (text) => visible(JSON.stringify(text));

export const MARK = /^fastpath:(B|SS|NS|BS|M)$/;
export const hasMarkName = (map) => Object.keys(map).some((name) => MARK.test(name));

const block = ([open, close], indent, lines) =>
  lines.length ? `${open}\n${indent}  ${lines.join(`,\n${indent}  `)}\n${indent}${close}` : open + close;

export const plainItem = (item, indent = "") =>
  block("{}", indent, Object.entries(item).map(([name, part]) => `${quoted(name)}: ${plain(part, `${indent}  `)}`));

// A value in the notation of parse.js, which loses nothing.
export function plain(value, indent = "") {
  const [[type, content]] = Object.entries(value);
  switch (type) {
    case "M": return hasMarkName(content) ? `{"fastpath:M": ${plainItem(content, indent)}}` : plainItem(content, indent);
    case "L": return block("[]", indent, content.map((part) => plain(part, `${indent}  `)));
    case "SS": case "NS": case "BS": return block(["<<", ">>"], indent, content.map((member) => plain({ [type[0]]: member })));
    case "S": return quoted(content);
    case "B": return `b64"${content}"`;
    case "NULL": return "null";
    default: return String(content);
  }
}

export const typed = (item) => JSON.stringify(item, null, 2).split("\n").map(visible).join("\n");

const BRIEF_CHARACTERS = 120;
// Without quotes, such a string could be taken for another value.
const AMBIGUOUS = /^([+-]?[\d.]+([eE][+-]?\d+)?|true|false|null|–)$|^[\s"[{]|^<<|^b64"|\\|\s$/;
const shortened = (text) => text.length > BRIEF_CHARACTERS ? `${text.slice(0, BRIEF_CHARACTERS)}…` : text;

export const brief = (value) =>
  shortened(value.S && !AMBIGUOUS.test(value.S) && visible(value.S) === value.S ? value.S : plain(value).replace(/\n */g, " "));
// All values of a key have one type, so its strings need no quotes.
export const briefKey = (value) => value.S ? shortened(visible(value.S)) : brief(value);
