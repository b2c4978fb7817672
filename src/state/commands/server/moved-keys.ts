/**
 * Writes or deletes keys in slots that are migrating between groups. The nodes propose this write.
 * Clients cannot call it. The arguments are the name, expected value and new value of a slot row,
 * followed by each key's name, expiry in ms since 1970 (0 for none) and payload. Nothing changes if
 * the row has been modified by then, so a late or duplicate write has no effect.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import type { Features } from "../../../base/feature-level.ts";
import { CommandError } from "../../keyspace/errors.ts";
import {
  applyEdits,
  areEdits,
  decodeEdits,
  isHeadEdit,
  type ValueEdits,
} from "../../keyspace/slots/edits.ts";
import type { RowChange } from "../../keyspace/stored-rows.ts";
import { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { decodePayload, type LoadedValue, storeLoaded } from "../rdb/loading.ts";
import { isPayload } from "../rdb/payload.ts";
import { announce } from "../timeseries/links.ts";
import { seriesType } from "../timeseries/type.ts";
import { blobKindOf } from "../value-types/table.ts";
import { rowsChanged } from "./change-rows.ts";

/** The state of one key. */
export interface MovedKey {
  readonly key: Buffer;
  /** In ms since 1970, or 0 for no expiry. */
  readonly expireAt: number;
  /** A DUMP payload, or edits of the current value. Empty if the key does not exist. */
  readonly payload: Buffer;
}

interface Parsed {
  readonly row: RowChange;
  readonly keys: readonly MovedKey[];
}

export function movedKeysArgs({ name, from, to }: RowChange, keys: readonly MovedKey[]): Args {
  const parts = keys.flatMap(({ key, expireAt, payload }) => [
    key,
    Buffer.from(String(expireAt)),
    payload,
  ]);
  return Args.from([...[name, from, to].map((text) => Buffer.from(text, "latin1")), ...parts]);
}

/** @throws StrongroomError FORMAT_RANGE. Replicas must not differ, so the node halts. */
function parse(args: Args): Parsed {
  if (args.count % 3 !== 0) throw new StrongroomError("FORMAT_RANGE", "keys of a moved slot");
  const keys: MovedKey[] = [];
  for (let at = 3; at < args.count; at += 3) {
    const expireAt = Number(args.text(at + 1));
    keys.push({ key: args.bytes(at), expireAt, payload: args.bytes(at + 2) });
  }
  return { row: { name: args.text(0), from: args.text(1), to: args.text(2) }, keys };
}

/** The names of the keys that the write creates or changes, rather than deletes. */
export function arrivingKeys(args: Args): Buffer[] {
  return parse(args).keys.flatMap(({ key, payload }) => (payload.length > 0 ? [key] : []));
}

/** Null if the key does not exist. @throws CommandError */
function loadedFrom({ payload }: MovedKey, features: Features): LoadedValue | ValueEdits | null {
  if (payload.length === 0) return null;
  const isValid = areEdits(payload) || isPayload(payload);
  const value = isValid ? (areEdits(payload) ? decodeEdits : decodePayload)(payload) : null;
  if (value === null || kindsIn(value).some((kind) => !features.has(blobKindOf(kind).feature)))
    throw new CommandError("ERR the value of a moved key is invalid");
  return value;
}

/** The kinds of blobs that it creates. The source may be at a higher feature level. */
function kindsIn(value: LoadedValue | ValueEdits): number[] {
  if (value.type === "series") return [seriesType.kind];
  if (value.type !== "blob") return [];
  if (!("edits" in value)) return [value.blobType.kind];
  return value.edits.filter(isHeadEdit).map(({ name }) => name[0]);
}

export const movedKeys = defineCommand<Parsed>({
  name: "movedkeys",
  code: 0x0407,
  arity: -4,
  flags: ["write"],
  // The node that proposes values checks its disk space.
  frees: true,
  keys: { first: 0, last: 0, step: 0 },
  group: "server",
  isOwn: true,
  summary: "Write keys of slots that move between groups",
  parse,
  preload: {
    keys({ keyspace }, { keys }, needs) {
      for (const { key } of keys) needs.deletes(keyspace.database(0), key);
    },
  },
  run({ keyspace }, { row, keys }, reply) {
    if (keyspace.slots.all.get(row.name) !== row.from) throw new CommandError(rowsChanged);
    const values = keys.map((key) => loadedFrom(key, keyspace));
    const db = keyspace.database(0);
    for (const [n, { key, expireAt }] of keys.entries()) {
      const value = values[n] ?? null;
      if (value === null || (expireAt !== 0 && expireAt <= db.nowMs)) db.delete(key);
      else if ("edits" in value) {
        applyEdits(db, key, value);
        if (kindsIn(value).includes(seriesType.kind)) announce(db, key);
        if (expireAt !== 0) db.setExpireAt(key, expireAt);
      } else storeLoaded(db, key, value, expireAt);
    }
    if (row.to !== row.from) keyspace.slots.set(row.name, row.to);
    reply.ok();
  },
});
