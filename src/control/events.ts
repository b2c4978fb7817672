/**
 * Creates the history event for an accepted entry. Events contain no secrets: only ids of keys and
 * KEKs, numbers, and the reason that an operator gave.
 * @module
 */
import type { FullNodeId } from "../base/brand.ts";
import type { KeyChange } from "../formats/codec/key-change.ts";
import type { Stamp } from "../formats/codec/stamp.ts";
import type { Purpose, WrappedKey } from "../formats/codec/wrapped-keys.ts";
import { type ControlEvent, detailText, type EventKind } from "./history.ts";
import type { ControlState, KeyRow } from "./state.ts";

interface EventFacts {
  readonly index: number;
  readonly stamp: Stamp;
  readonly proposer: FullNodeId;
}

type EventContent = Pick<ControlEvent, "kind" | "keyId" | "purpose" | "detail">;

/** Adds the event of an accepted entry to the history. */
export function keepEvent(state: ControlState, facts: EventFacts, content: EventContent): void {
  const { index, stamp, proposer } = facts;
  const { request, timeMs } = stamp;
  const detail = detailText(content.detail);
  state.history.add({ index, timeMs, proposer, request: Buffer.from(request), ...content, detail });
  state.touchedMeta = true;
}

const rewrapped = "wrapped by ";
const rewrappedFrom = "; before by ";
const named = (wrappedKeys: readonly WrappedKey[]): string =>
  wrappedKeys.map((wrap) => wrap.kekId).join(", ");

/**
 * Describes a change.
 * @param key - The row of its key before the change; null if there was none.
 * @param before - The wrapped copies of the key before the change; for a new key, those of the key
 *   that it replaces.
 */
export function describeChange(
  change: KeyChange,
  key: KeyRow | null,
  before: readonly WrappedKey[],
): EventContent {
  const { kind } = change;
  switch (change.kind) {
    case "add":
      return { ...ofKey(change), kind: "add", detail: addedDetail(change.wrappedKeys, before) };
    case "activate":
      return { ...ofKey(change), kind: "activate", detail: `after key ${change.previous}` };
    case "rewrap": {
      const detail = `${rewrapped}${named(change.wrappedKeys)}${rewrappedFrom}${named(before)}`;
      return { kind: "rewrap", keyId: change.keyId, purpose: key?.purpose ?? null, detail };
    }
    case "fence":
    case "retire":
      return {
        kind: change.kind,
        keyId: change.keyId,
        purpose: key?.purpose ?? null,
        detail: "",
      };
    case "skip":
      return { ...ofNone, kind: "skip", detail: `entry ${change.index}: ${change.reason}` };
    case "feature-level":
      return { ...ofNone, kind: "feature-level", detail: `level ${change.level}` };
    case "clear-index-key":
      return { kind: "clear-start", keyId: change.keyId, purpose: "index", detail: "" };
    default:
      return { ...ofNone, kind: kind as EventKind, detail: "" };
  }
}

/** Also lists the KEKs that an operator excluded from a rotation. */
function addedDetail(wrappedKeys: readonly WrappedKey[], before: readonly WrappedKey[]): string {
  const left = before.filter(({ kekId }) => !wrappedKeys.some((wrap) => wrap.kekId === kekId));
  const without = left.length === 0 ? "" : `; without ${named(left)}`;
  return `wrapped by ${named(wrappedKeys)}${without}`;
}

/** The KEKs that wrapped a key before or after a rewrap, read from the event's detail. */
export function keksOfRewrap(detail: string): string[] {
  const ids = detail.slice(rewrapped.length).replace(rewrappedFrom, ", ").split(", ");
  return ids.filter((id) => id !== "" && !id.endsWith("…"));
}

/** True if `keksOfRewrap` includes this KEK, or may lack it because the detail was truncated. */
export function mayConcernKek(detail: string, kekId: string): boolean {
  return detail.endsWith("…") || keksOfRewrap(detail).includes(kekId);
}

/** The KEK that a rewrap added, read from the event's detail. Its wrapped key is the last one. */
export function newestKek(detail: string): string {
  const [after = ""] = detail.slice(rewrapped.length).split(rewrappedFrom);
  return after.slice(after.lastIndexOf(", ") + 1).trim();
}

/**
 * True if a rewrap removed a wrapped key, because a KEK was removed or its wrapped key was renewed.
 * Also true if the detail was truncated.
 */
export function removedWrap(detail: string): boolean {
  const [after = "", before] = detail.slice(rewrapped.length).split(rewrappedFrom);
  if (before === undefined || before.endsWith("…")) return true;
  const now = after.split(", ");
  const then = before.split(", ");
  return now.length <= then.length || then.some((id) => !now.includes(id));
}

const ofNone = { keyId: 0, purpose: null } as const;

function ofKey(change: { keyId: number; purpose: Purpose }): { keyId: number; purpose: Purpose } {
  return { keyId: change.keyId, purpose: change.purpose };
}

/** True if the detail of any kind of event names the KEK. */
export function namesKek(detail: string, kekId: string): boolean {
  return detail.split(/[,;]? /).includes(kekId);
}

/** The KEKs after and before a rewrap, read from the event's detail. Null unless it has both. */
export function sidesOfRewrap(detail: string): { now: string[]; before: string[] } | null {
  const [after = "", before] = detail.slice(rewrapped.length).split(rewrappedFrom);
  if (!detail.startsWith(rewrapped) || before === undefined) return null;
  return { now: after.split(", "), before: before.split(", ") };
}
