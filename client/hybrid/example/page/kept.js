// Texts that have left the editor without being saved. They stay on the page, also after a reload,
// until the user discards them.
import { showKept } from "./view.js";

let kept = JSON.parse(sessionStorage.kept ?? "[]");

function store(texts) {
  kept = texts;
  showKept(kept, (discarded) => store(kept.filter((each) => each !== discarded)));
  try {
    sessionStorage.kept = JSON.stringify(kept);
  } catch {
    // The storage is full. The page still has the texts, and warns before it is left.
  }
}

export const hasKept = () => kept.length > 0;

export function keep(label, text) {
  if (text?.trim() && !kept.some((each) => each.text === text)) store([{ label, text }, ...kept]);
}

store(kept);
