// Builds elements. Strings always become text, never markup.

export const byId = (id) => document.getElementById(id);

// `name` is a tag and its classes, as in "td.number". A plain object among the parts sets properties.
export function el(name, ...parts) {
  const [tag, ...classes] = name.split(".");
  const element = document.createElement(tag);
  element.classList.add(...classes);
  for (const part of parts.flat()) {
    if (part?.constructor === Object) Object.assign(element, part);
    else if (part || part === 0) element.append(part);
  }
  return element;
}

// `handlers` has a function for each type of event. A handler that is set as a property would cancel its event by returning
// false, so the page has none.
/** @template {EventTarget} T @param {T} target @param {Record<string, (event: any) => unknown>} handlers @returns {T} */
export function listen(target, handlers) {
  for (const [type, handler] of Object.entries(handlers)) target.addEventListener(type, handler);
  return target;
}

// Call it before the content of `part` is replaced. The returned function gives the keyboard's focus to the successor of the
// control that had it, unless the user has gone elsewhere.
/** @param {Element} part @returns {() => void} */
export function markFocus(part) {
  const controls = () => [...part.querySelectorAll("a, button, input, select, textarea")];
  const nameOf = (control) => control.ariaLabel ?? (control.labels?.[0] ?? control).textContent;
  const [focused, before] = [document.activeElement, controls()];
  if (!before.includes(focused)) return () => {};
  const name = nameOf(focused);
  const namesakes = (all) => all.filter((control) => control.tagName === focused.tagName && nameOf(control) === name);
  const place = namesakes(before).indexOf(focused);
  return () => {
    const now = controls();
    const successor = namesakes(now)[place] ?? (now.length === before.length && now[before.indexOf(focused)]);
    if (!successor || document.activeElement !== document.body) return;
    successor.focus({ preventScroll: true });
    if (successor.selectionStart === 0) successor.setSelectionRange(focused.selectionStart, focused.selectionEnd);
  };
}

export const link = (page, parameters, ...parts) => el("a", { href: `#${page}?${new URLSearchParams(parameters)}` }, ...parts);
export const badge = (tone, text) => el(`span.badge.${tone}`, text);
export const quiet = (text) => el("span.quiet", text);
export const button = (text, click, classes = "") => listen(el(`button${classes}`, { type: "button" }, text), { click });
export const empty = (text) => el("p.empty", text);
export const card = (title, aside, ...parts) =>
  el("section.card", { ariaLabel: title }, el("div.heading", el("h2", title), aside), ...parts);

// Each row is a title and its cells.
export const facts = (rows) => el("dl", rows.filter(Boolean).map(([title, value, action]) =>
  el("div", el("dt", title), el("dd", value), action && el("dd.action", action))));

// Each column is [title, function from a row to its cell, "number" to align it right].
export function table(columns, rows, whenEmpty) {
  if (rows.length === 0) return empty(whenEmpty);
  const line = (tag, content) => el("tr", columns.map((column) => el(`${tag}.${column[2] ?? "text"}`, content(column))));
  // The keyboard can scroll only an element that takes the focus.
  const frame = { tabIndex: 0, role: "group", ariaLabel: `Table by ${columns[0][0]}` };
  return el("div.scroll", frame, el("table", el("thead", line("th", ([title]) => title || el("span.unseen", "Actions"))),
    el("tbody", rows.map((row) => line("td", ([, cell]) => cell(row))))));
}

// Makes the children of `shown` equal to those of `wanted`. Unchanged ones stay, and with them focus, selection and
// scrolling. Event handlers are not carried over.
export function update(shown, wanted) {
  const children = [...wanted.childNodes];
  while (shown.childNodes.length > children.length) shown.lastChild.remove();
  children.forEach((child, place) => {
    const old = shown.childNodes[place];
    if (!old) shown.append(child);
    else if (old.cloneNode().isEqualNode(child.cloneNode())) update(old, child);
    else old.replaceWith(child);
  });
}

export function sparkline(values) {
  const svg = (tag, attributes, ...children) => {
    const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
    for (const attribute of Object.entries(attributes)) element.setAttribute(...attribute);
    element.append(...children);
    return element;
  };
  const top = Math.max(1, ...values);
  const points = values.length < 2 ? "" : values.map((value, i) => [100 * i / (values.length - 1), 29 - 27 * value / top]);
  return svg("svg", { viewBox: "0 0 100 30", preserveAspectRatio: "none", "aria-hidden": true },
    svg("polygon", { points: `0,30 ${points} 100,30` }), svg("polyline", { points }));
}
