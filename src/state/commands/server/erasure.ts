/**
 * The writes of an erasure. The leader proposes them, and clients cannot call them. See
 * docs/formats/erasure.md.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { SlotState } from "../../keyspace/slots/state.ts";
import type { RowChange } from "../../keyspace/stored-rows.ts";
import { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { keysFrom } from "../key-args.ts";
import { innerOf } from "../scripting/evaluate.ts";
import { removeEvaluated } from "../scripting/stored-scripts.ts";
import { slotOf } from "../slot.ts";
import { Series } from "../timeseries/series.ts";
import { changeRows, rowsChanged } from "./change-rows.ts";

export const erasureRows = changeRows(
  { name: "erasurerows", code: 0x0410, summary: "Change the state of erasures" },
  (keyspace) => keyspace.erasures,
);

const own = {
  flags: ["write"],
  frees: true,
  keys: { first: 0, last: 0, step: 0 },
  group: "server",
  isOwn: true,
} as const;

interface ErasedKeys {
  /** The progress of the search. Nothing changes if the row has been modified by then. */
  readonly row: RowChange;
  /** The id of the keyspace, which a SWAPDB does not change. */
  readonly keyspaceId: number;
  readonly keys: readonly Buffer[];
}

export function erasedKeysArgs({ row, keyspaceId, keys }: ErasedKeys): Args {
  const words = [row.name, row.from, row.to, String(keyspaceId)];
  return Args.from([...words.map((word) => Buffer.from(word, "latin1")), ...keys]);
}

export const erasedKeys = defineCommand<ErasedKeys>({
  ...own,
  name: "erasedkeys",
  code: 0x0411,
  arity: -5,
  cost: { changes: "replaces" },
  summary: "Delete the keys that an erasure has found",
  parse(args) {
    if (args.count < 4) throw new StrongroomError("FORMAT_RANGE", "keys of an erasure");
    const row = { name: args.text(0), from: args.text(1), to: args.text(2) };
    return { row, keyspaceId: Number(args.text(3)), keys: keysFrom(args, 4) };
  },
  preload: {
    keys({ keyspace }, { keyspaceId, keys }, needs) {
      const number = keyspace.numberOf(keyspaceId);
      if (number >= 0) for (const key of keys) needs.deletes(keyspace.database(number), key);
    },
  },
  run({ keyspace }, { row, keyspaceId, keys }, reply) {
    if (keyspace.erasures.all.get(row.name) !== row.from) throw new CommandError(rowsChanged);
    const number = keyspace.numberOf(keyspaceId);
    const slots = new SlotState(keyspace.slots.all);
    const moves = slots.sources.flatMap((source) => slots.incoming(source) ?? []);
    for (const key of number < 0 ? [] : keys) {
      // The source of a slot migration updates its copies incrementally. It deletes them when it
      // erases its keys.
      if (moves.some((move) => move.state === "receiving" && move.slots[slotOf(key)] === 1))
        continue;
      const db = keyspace.database(number);
      if (db.delete(key)) db.notify("g", "del", key);
    }
    keyspace.erasures.set(row.name, row.to);
    reply.ok();
  },
});

/** A series that remains, and the name of an erased key that it is or was linked to. */
export type ErasedLink = readonly [series: Buffer, erased: Buffer];

export const erasedLinksArgs = (keyspaceId: number, links: readonly ErasedLink[]): Args =>
  Args.from([Buffer.from(String(keyspaceId)), ...links.flat()]);

export const erasedLinks = defineCommand<{ keyspaceId: number; links: ErasedLink[] }>({
  ...own,
  name: "erasedlinks",
  code: 0x0413,
  arity: -2,
  summary: "Remove the names of erased keys from the rules of time series",
  parse(args) {
    if (args.count % 2 !== 1) throw new StrongroomError("FORMAT_RANGE", "links of an erasure");
    const links: ErasedLink[] = [];
    for (let at = 1; at < args.count; at += 2) links.push([args.bytes(at), args.bytes(at + 1)]);
    return { keyspaceId: Number(args.text(0)), links };
  },
  preload: {
    pages: "named",
    keys({ keyspace }, { keyspaceId, links }, needs) {
      const number = keyspace.numberOf(keyspaceId);
      if (number >= 0) for (const [key] of links) needs.read(keyspace.database(number), key);
    },
  },
  run({ keyspace }, { keyspaceId, links }, reply) {
    const number = keyspace.numberOf(keyspaceId);
    for (const [key, erased] of number < 0 ? [] : links) {
      const series = Series.find(keyspace.database(number), key);
      series?.head.unlink(erased);
      series?.save();
    }
    reply.ok();
  },
});

export const forgetEvaluated = defineCommand<null>({
  ...own,
  name: "forgetevaluated",
  code: 0x0412,
  arity: 1,
  summary: "Delete the scripts that only EVAL has stored, and the traces of deleted key names",
  parse: () => null,
  run(context, _, reply) {
    if (removeEvaluated(context.keyspace)) {
      innerOf(context).scripts.forgetScripts();
      context.keyspace.budget.forgetCompiled();
    }
    context.keyspace.forgetDeletions();
    reply.ok();
  },
});
