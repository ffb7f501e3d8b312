// The fields of forms. Each is an element with a method `read`; most also have their control in `input`.
import { button, el, listen } from "./dom.js";
import { quoted, visible } from "./format.js";

// A field of one line cannot hold a line break. So it takes a JSON string with an escape, as in "a\nb", for its value.
function unescaped(text) {
  try {
    return /^".*\\.*"$/.test(text) ? JSON.parse(text) : text;
  } catch {
    return text;
  }
}
const escaped = (text) => visible(text) === text && unescaped(text) === text ? text : quoted(text);

const labelled = (name, title, input, read) => el(name, { input, read }, title, input);

export function textField(title, value = "", more = {}) {
  const input = el("input", { value: escaped(value), autocomplete: "off", spellcheck: false }, more);
  return labelled("label.wide", title, input, () => unescaped(input.value));
}

const ODD_NAMES = [[/^\s|\s$/, "The blanks around this name are part of it."], [/^(["']).*\1$/, "The quotes are part of the name."],
  [/:[SNB]$/, "The colon and the letter are part of the name, not its type."], [/,/, "This is one name, with a comma in it."],
  [/\.|\[\d+\]/, "This is the name of a top-level attribute, not a path."]];

// For the name of an attribute. It warns of a name that is probably meant otherwise.
/** @param {string} title @param {string | undefined} value @param {object} more @returns {HTMLElement} */
export function nameField(title, value, more) {
  const [field, note] = [textField(title, value, more), el("span.notes", { role: "status" })];
  listen(field.input, { input: () => note.textContent = ODD_NAMES.find(([pattern]) => pattern.test(field.read()))?.[1] ?? "" });
  return el("div.named", { input: field.input, read: field.read }, field, note);
}

// For the name of a table, index or backup. The gateway would refuse a wrong one in the words of DynamoDB's validation.
/** @param {string} title @param {string} [value] @returns {HTMLElement} */
export function resourceNameField(title, value) {
  const field = textField(title, value, { required: true });
  const typed = field.read;
  field.read = () => {
    if (/[^\w.-]/.test(typed())) throw new Error(`${title} can have only the letters A to Z, digits, and the signs _ - and . without spaces.`);
    if (typed().length < 3 || typed().length > 255) throw new Error(`${title} needs 3 to 255 characters.`);
    return typed();
  };
  return field;
}

// For settings, which are small whole numbers. It reads as undefined while it is empty.
export function countField(title, value, more = {}) {
  const input = el("input", { type: "number", min: 1, max: Number.MAX_SAFE_INTEGER, value: value > 0 ? value : "" }, more);
  return labelled("label.wide", title, input, () => input.value ? Number(input.value) : undefined);
}

// Each option is [value, text].
export function choice(title, options, chosen) {
  const input = el("select", { ariaLabel: title },
    options.map(([value, text]) => el("option", { value, selected: value === chosen }, text)));
  return labelled("label", title, input, () => input.value);
}

export function check(title, checked) {
  const input = el("input", { type: "checkbox", checked });
  return el("label.check", { input, read: () => input.checked }, input, title);
}

export const row = (...parts) => el("div.row", ...parts);

// Shows `part` only while `holds` is true for the value of `field`. Hidden controls are not validated.
export function showWhile(field, holds, part) {
  const follow = () => {
    part.hidden = !holds(field.read());
    for (const input of part.querySelectorAll("input")) input.disabled = part.hidden;
  };
  listen(field.input, { change: follow });
  follow();
  return part;
}

// A list that the user can extend and shorten. `make` returns the field for a value, or for none.
export function fieldList(noun, make, values = [], limit = 20) {
  const entries = el("div.entries");
  const add = (value) => {
    const field = make(value);
    const remove = Object.assign(button("✕", () => {
      entry.remove();
      more.focus();
    }, ".remove"), { ariaLabel: `Remove ${noun}` });
    const entry = el("div.entry", { read: field.read }, field, remove);
    entries.append(entry);
    return entry;
  };
  values.forEach((value) => add(value));
  const more = button(`+ Add ${noun}`, () => entries.children.length < limit && add().querySelector("input").focus(), ".link");
  return el("div.list", { read: () => [...entries.children].map((entry) => entry.read()) }, entries, more);
}
