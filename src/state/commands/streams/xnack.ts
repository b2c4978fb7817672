/**
 * XNACK key group SILENT | FAIL | FATAL IDS numids id [id ...] [RETRYCOUNT count] [FORCE]
 *
 * Releases pending entries, so that any consumer can claim them immediately. SILENT undoes the last
 * delivery, FAIL keeps the number of deliveries, and FATAL sets it to the maximum. FORCE also
 * releases entries that are not pending. Reply: the number of released entries.
 * https://redis.io/docs/latest/commands/xnack/
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import { noConsumer } from "../../keyspace/streams/groups.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { requireDeliveryBudget } from "./delivering.ts";
import { idsFrom } from "./ids.ts";
import { groupOrError } from "./lookup.ts";

interface Options {
  readonly ids: readonly Buffer[];
  readonly force: boolean;
  /** The new number of deliveries. */
  count(deliveries: bigint): bigint;
}

const modes: Readonly<Record<string, Options["count"]>> = {
  silent: (deliveries) => (deliveries > 0n ? deliveries - 1n : 0n),
  fail: (deliveries) => deliveries,
  fatal: () => 2n ** 63n - 1n,
};

/** @throws CommandError */
function optionsOf(args: Args): Options {
  let count = Object.entries(modes).find(([word]) => args.is(2, word))?.[1];
  if (count === undefined) throw new CommandError("ERR mode must be SILENT, FAIL, or FATAL");
  let idsAt = 0;
  let idCount = 0;
  let force = false;
  for (let at = 3; at < args.count; at++) {
    const hasValue = at + 1 < args.count;
    if (hasValue && args.is(at, "ids")) {
      idCount = args.integer(at + 1, "ERR numids must be a positive integer", 1, 2 ** 31 - 1);
      idsAt = at + 2;
      if (idCount > args.count - idsAt)
        throw new CommandError("ERR number of IDs doesn't match numids");
      at += 1 + idCount;
    } else if (hasValue && args.is(at, "retrycount")) {
      const given = args.int64(++at);
      if (given < 0n) throw new CommandError("ERR Invalid RETRYCOUNT value, must be >= 0");
      count = () => given;
    } else if (args.is(at, "force")) force = true;
    else throw new CommandError(`ERR Unrecognized XNACK option '${args.beginningInC(at)}'`);
  }
  if (idCount === 0) throw new CommandError("ERR syntax error, expected IDS keyword");
  return { ids: idsFrom(args, idsAt, idCount), force, count };
}

export const xnack = defineCommand<Args>({
  name: "xnack",
  code: 0x0a12,
  arity: -7,
  flags: ["write", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  cost: { argumentUnits: 300 },
  preload: { wakes: true },
  group: "stream",
  since: "8.8.0",
  summary: "Releases delivered entries, so that others can claim them immediately",
  complexity: "O(log N) per id",
  arguments:
    "key@0 group mode{silent=|fail=|fatal=} ids={numids:integer id*} count:integer=RETRYCOUNT? " +
    "force=?",
  // Redis looks up the group before it reads the other arguments.
  parse: (args) => args,
  run({ db }, args, reply) {
    const key = args.bytes(0);
    const group = groupOrError(db, key, args.bytes(1));
    const { ids, force, count } = optionsOf(args);
    const released = db.budget.reading(() =>
      ids.filter((id) => group.pending(id) !== null || (force && group.stream.has(id))),
    );
    requireDeliveryBudget(db, released.length);
    for (const id of released) {
      const old = group.pending(id);
      const deliveries = count(old?.deliveries ?? 0n);
      group.setPending(id, { consumer: noConsumer, deliveredMs: 0, deliveries }, old);
    }
    reply.integer(released.length);
    if (released.length === 0) return;
    group.save();
    db.wake(key);
  },
});
