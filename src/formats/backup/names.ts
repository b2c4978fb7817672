/**
 * The names of a backup's objects, below `GROUP/TIMELINE/`. They contain only numbers and random
 * ids. Format: docs/formats/backup.md.
 * @module
 */
import { assert, assertInteger } from "../../base/assert.ts";

export const timelineBytes = 16;
/** Random bytes in the name of a key or a part. */
export const objectIdBytes = 16;
/** A writer epoch has the number of its first record, and is stored as a u32. */
export const recordNumberMax = 0xffff_ffff;

/** One history of one group at a destination. */
export interface TimelineName {
  readonly group: number;
  /** 32 hex digits. */
  readonly timeline: string;
}

/**
 * Objects that belong to a writer epoch: wrapped copies of its key, parts of segments, and parts of
 * entries.
 */
export type EpochObjectKind = "keys" | "data" | "entries";

/** The name of an object within its timeline and kind. */
export interface ObjectId {
  /** The writer epoch under which the object was written. */
  readonly writerEpoch: number;
  /** 32 hex digits. */
  readonly id: string;
}

type ParsedName = TimelineName &
  (
    | ({ readonly kind: EpochObjectKind } & ObjectId)
    | { readonly kind: "log"; readonly number: number }
  );

const digits = (number: number): string => String(number).padStart(10, "0");

export function groupPrefix(group: number): string {
  return `${group}/`;
}

/** The common prefix of a timeline's object names, optionally for one kind of object. */
export function timelinePrefix(
  { group, timeline }: TimelineName,
  kind?: EpochObjectKind | "log",
): string {
  assert(/^[0-9a-f]{32}$/.test(timeline), "the id of a timeline");
  return `${groupPrefix(group)}${timeline}/${kind === undefined ? "" : `${kind}/`}`;
}

/** The names count down, so the newest record comes first in a listing. */
export function recordName(name: TimelineName, number: number): string {
  assertInteger(number, { min: 1, max: recordNumberMax });
  return `${timelinePrefix(name, "log")}${digits(recordNumberMax - number)}`;
}

/** The common prefix of the names of one kind of object in a writer epoch. */
export function writerEpochPrefix(
  name: TimelineName,
  kind: EpochObjectKind,
  writerEpoch: number,
): string {
  return `${timelinePrefix(name, kind)}${digits(writerEpoch)}-`;
}

export function objectName(
  name: TimelineName,
  kind: EpochObjectKind,
  { writerEpoch, id }: ObjectId,
): string {
  return `${writerEpochPrefix(name, kind, writerEpoch)}${id}`;
}

const namePattern = new RegExp(
  "^(0|[1-9]\\d{0,4})/([0-9a-f]{32})/" +
    "(?:log/(\\d{10})|(keys|data|entries)/(\\d{10})-([0-9a-f]{32}))$",
);

/** @returns null for a name that a node would never write. */
export function parseObjectName(name: string): ParsedName | null {
  const [, group, timeline, down, kind, writerEpoch, id] = namePattern.exec(name) ?? [];
  if (timeline === undefined || Number(group) > 0xffff) return null;
  const place = { group: Number(group), timeline };
  if (down === undefined)
    return { ...place, kind: kind as EpochObjectKind, writerEpoch: Number(writerEpoch), id };
  const number = recordNumberMax - Number(down);
  return number >= 1 ? { ...place, kind: "log", number } : null;
}
