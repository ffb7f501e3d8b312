// Shows the age of figures once they are older than a few seconds.
import { nowMs } from "./api.js";
import { button, el, listen } from "./dom.js";
import { duration } from "./format.js";

const FRESH_MS = 5000;
const TICK_MS = 1000;
export const DOUBT_MS = 10000; // No older answer proves that something is healthy.

// `atMs` is the time of the question, by the node's clock.
/** @param {number} atMs @param {() => void} [refresh] @returns {HTMLElement} */
export function ageNote(atMs, refresh) {
  const text = el("span");
  const note = el("p.age", text, refresh && button("Refresh", refresh, ".link"));
  note.tick = () => {
    const fresh = nowMs() - atMs <= FRESH_MS;
    note.classList.toggle("fresh", fresh); // It keeps its room, so that nothing moves when it appears.
    text.textContent = fresh ? "" : `These figures are ${duration(nowMs() - atMs)} old.`;
  };
  note.tick();
  return note;
}

// For a figure that was old already when the node passed it on. Empty while it is fresh.
/** @param {number | undefined} seconds @returns {string} */
export const ageSuffix = (seconds) => nowMs() - 1000 * seconds > FRESH_MS ? ` (${duration(nowMs() - 1000 * seconds)} ago)` : "";

// Turns each green badge of `part` into a statement about the past. The next refresh draws it anew.
/** @template {Element} T @param {T} part @returns {T} */
export function withdrawHealth(part) {
  for (const badge of part.querySelectorAll(".badge.good")) {
    badge.classList.replace("good", "warn");
    badge.prepend("was ");
  }
  return part;
}

const tick = () => document.querySelectorAll(".age").forEach((note) => note.tick());
setInterval(tick, TICK_MS);
listen(document, { visibilitychange: tick });
