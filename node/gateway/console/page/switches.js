// The settings of a table that are on or off. Each function returns its row on the page of settings.js.
import { recoveryOf } from "./backups.js";
import { ask } from "./dialog.js";
import { badge, button, el } from "./dom.js";
import { check, choice, countField, nameField, showWhile } from "./fields.js";
import { plural, visible } from "./format.js";
import { expiryLosses } from "./losses.js";

const VIEWS = { NEW_AND_OLD_IMAGES: "new and old items", NEW_IMAGE: "new items", OLD_IMAGE: "old items", KEYS_ONLY: "keys only" };
const RECOVERY_DAYS = 35;

const state = (on) => on ? badge("good", "on") : badge("plain", "off");

// The button that opens a setting's dialog.
export function changer(visit, title, { text = "Change", action = "Save" }, makeDialog) {
  const open = () => ask(visit, { title, action }, ...makeDialog());
  return Object.assign(button(text, open, ".link"), { ariaLabel: `${text}: ${title}` });
}

function switchRow(visit, title, on, value, makeDialog) {
  const text = on ? "Turn off" : "Turn on";
  return [title, value, changer(visit, title, { text, action: text }, makeDialog)];
}

export function expiryRow({ visit, described, expiry: { TimeToLiveStatus: status, AttributeName: name }, change }) {
  const { TableName } = described;
  const on = name !== undefined;
  const value = [status.endsWith("ING") ? badge("warn", status.toLowerCase()) : state(on), on && visible(name)];
  return switchRow(visit, "Expiry (TTL)", on, value, () => {
    const field = nameField("Attribute", name, { required: true, readOnly: on });
    const warning = on ? "Items will no longer expire."
      : "An item expires at the time in this attribute, in seconds since 1970. Items whose time has passed disappear at once, " +
        "unless the node sets a grace. A time more than five years ago is ignored.";
    let warnedOf;
    return [[el("p", warning), field], async () => {
      const AttributeName = field.read();
      const losses = on || warnedOf === AttributeName ? "" : await expiryLosses(described, AttributeName);
      warnedOf = AttributeName;
      if (losses) throw new Error(`${losses} Nothing has changed yet. Press Turn on again to go ahead.`);
      if (!field.isConnected) return; // The user has cancelled during the count.
      await change("UpdateTimeToLive", { TableName, TimeToLiveSpecification: { Enabled: !on, AttributeName } });
    }];
  });
}

export function streamRow({ visit, described: { TableName, StreamSpecification: stream }, change }) {
  const on = Boolean(stream?.StreamEnabled);
  const value = [state(on), on && VIEWS[stream.StreamViewType]];
  return switchRow(visit, "Stream", on, value, () => {
    const view = choice("Each record has", Object.entries(VIEWS));
    const specification = () => on ? { StreamEnabled: false } : { StreamEnabled: true, StreamViewType: view.read() };
    return [[on ? el("p", "Consumers can read the stream to its end, but get no later change.") : view],
      () => change("UpdateTable", { TableName, StreamSpecification: specification() })];
  });
}

export function recoveryRow({ visit, described: { TableName }, recovery, change }) {
  const title = "Point-in-time recovery";
  const { RecoveryPeriodInDays: now } = recovery;
  return [title, [recoveryOf(recovery), now ? plural(now, "day") : ""], changer(visit, title, {}, () => {
    const on = check("Allow restores to any second of the window", recovery.PointInTimeRecoveryStatus === "ENABLED");
    const days = countField("Window in days", now ?? RECOVERY_DAYS, { max: RECOVERY_DAYS, required: true });
    const specification = () => ({ PointInTimeRecoveryEnabled: on.read(), RecoveryPeriodInDays: on.read() ? days.read() : undefined });
    return [[on, showWhile(on, Boolean, days), now ? el("p.quiet", "Turning it off or shortening it gives up the earlier times.") : null],
      () => change("UpdateContinuousBackups", { TableName, PointInTimeRecoverySpecification: specification() })];
  })];
}

export function protectionRow({ visit, described: { TableName, DeletionProtectionEnabled: on }, change }) {
  return switchRow(visit, "Deletion protection", on, state(on), () => [
    [el("p", on ? "Every key that manages the table will be able to delete it." : "Nobody can delete the table until this is off again.")],
    () => change("UpdateTable", { TableName, DeletionProtectionEnabled: !on })]);
}
