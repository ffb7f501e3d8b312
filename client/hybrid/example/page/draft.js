// The draft of one proposal in this tab. Each autosave names the draft that the tab saw last, so it
// never overwrites another editor's text. Autosaves run one after another, and wait for no action.
import { call, pause } from "./api.js";
import { keep } from "./kept.js";

const TYPING_PAUSE_MS = 300;
const SAVE_AGAIN_MS = 2000;
const LIMIT_BYTES = 64000; // As in schema.sql.

export class Draft {
  text;          // On the screen.
  tag;           // Names `#saved`.
  typed = false; // The text was typed in this tab.
  theirs = null; // In a conflict: the proposal with the other editor's draft.
  error = null;  // Of the last save.
  #path;
  #changed;
  #saved;
  #sent = null;  // The service may have this text. It is repeated before any newer one is sent.
  #saving = null;
  #timer;

  constructor(path, proposal, changed) {
    this.#path = `${path}/draft`;
    this.#changed = changed;
    this.#buildOn(proposal);
    this.text = this.#saved;
  }

  get unsaved() {
    return this.text !== this.#saved || this.#sent !== null || this.theirs !== null;
  }

  type(text) {
    Object.assign(this, { text, typed: true, error: null });
    this.#saveLater(TYPING_PAUSE_MS);
    this.#changed();
  }

  // Saves the text on the screen, and returns its tag.
  async flush() {
    const { text } = this;
    await this.#save();
    if (this.theirs) throw new Error("Choose between the two texts first.");
    if (this.error) throw this.error;
    if (this.#saved !== text) throw new Error("The draft has changed since your click.");
    return this.tag;
  }

  // Takes in a fetched proposal. `tag` is the one that this draft had when the fetch began.
  follow(proposal, tag) {
    if (this.unsaved || this.tag !== tag || proposal.draft_tag === tag) return;
    if (this.typed && !(proposal.draft ?? "").includes(this.text)) this.theirs = proposal;
    else this.#show(proposal);
  }

  saveMine() {
    keep(`The other editor's draft of "${this.theirs.title}"`, this.theirs.draft);
    this.#buildOn(this.theirs);
    this.type(this.text);
  }

  takeTheirs() {
    keep(`Your draft of "${this.theirs.title}"`, this.text);
    this.#show(this.theirs);
    this.#changed();
  }

  #buildOn(proposal) {
    this.#saved = proposal.draft ?? "";
    Object.assign(this, { tag: proposal.draft_tag, theirs: null, error: null });
  }

  #show(proposal) {
    this.#buildOn(proposal);
    Object.assign(this, { text: this.#saved, typed: false });
  }

  #saveLater(ms) {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#save(), ms);
  }

  #save() {
    this.#saving ??= this.#saveAll().finally(() => {
      this.#saving = null;
      this.#changed();
    });
    return this.#saving;
  }

  async #saveAll() {
    this.error = null;
    try {
      while (this.unsaved && !this.theirs) {
        await this.#send();
        if (this.unsaved) await pause(TYPING_PAUSE_MS);
      }
    } catch (error) {
      const status = error.answer?.status;
      const typedOn = this.#sent !== null && this.#sent !== this.text;
      if ([400, 404, 409].includes(status)) this.#sent = null;
      if (status !== 409) this.error = error;
      else if (error.answer.proposal.draft === this.text) this.#buildOn(error.answer.proposal);
      else this.theirs = error.answer.proposal;
      if (this.#sent !== null || typedOn) this.#saveLater(SAVE_AGAIN_MS);
    }
  }

  async #send() {
    if (this.#sent === null && new Blob([this.text]).size > LIMIT_BYTES) throw new Error(`A draft has at most ${LIMIT_BYTES} bytes.`);
    this.#sent ??= this.text;
    const answer = await call({ name: "autosave", method: "PUT", path: this.#path, body: { draft: this.#sent, draft_tag: this.tag } });
    this.tag = answer.draft_tag;
    this.#saved = this.#sent;
    this.#sent = null;
  }
}
