/**
 * XREADGROUP GROUP group consumer [COUNT count] [BLOCK milliseconds] [NOACK] STREAMS key [key ...]
 * id [id ...]
 *
 * `>` delivers entries that no consumer of the group has received. Any other id returns the
 * consumer's pending entries after it. Reply: as XREAD.
 * https://redis.io/docs/latest/commands/xreadgroup/
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { Database } from "../../keyspace/api.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { Group } from "../../keyspace/streams/groups.ts";
import { maxId } from "../../keyspace/streams/ids.ts";
import type { Args } from "../args.ts";
import { defineBlocking } from "../blocking.ts";
import { type CommandContext, defineCommand } from "../command.ts";
import { countingHits } from "../counted.ts";
import { nameInError } from "../errors.ts";
import { deliverAgain, deliverNew, needDeliveries, readDelivery } from "./delivering.ts";
import { idAt } from "./ids.ts";
import { findGroup, openedOnce } from "./lookup.ts";
import {
  findStreamKeys,
  isBlocking,
  parseRead,
  type ReadCall,
  waitedCount,
} from "./read-arguments.ts";
import { type Found, writeFound } from "./replying.ts";

/** The id for a key; null for `>`. @throws CommandError */
function idFor({ args, idsAt }: ReadCall, n: number): Buffer | null {
  if (args.is(idsAt + n, "$"))
    throw new CommandError(
      "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history " +
        "of this consumer by specifying a proper ID, or use the > ID to get new messages. The " +
        "$ ID would just return an empty result set.",
    );
  if (args.is(idsAt + n, ">")) return null;
  const id = idAt(args, idsAt + n);
  // Redis uses the highest id for ">".
  return id.equals(maxId) ? null : id;
}

/** @throws CommandError before any change. */
function deliver(db: Database, call: ReadCall): Found[] {
  const { keys, group: name } = call;
  const open = openedOnce((key) => findGroup(db, key, name));
  const places = keys.map((key, n) => {
    const group = open(key);
    if (group === null)
      throw new CommandError(
        `NOGROUP No such key '${nameInError(key)}' or consumer group ` +
          `'${nameInError(name)}' in XREADGROUP with GROUP option`,
      );
    return { key, group, id: idFor(call, n) };
  });
  const count = db.budget.reading(() =>
    places.reduce((sum, { key, group, id }) => sum + readDelivery({ ...call, key, group }, id), 0),
  );
  needDeliveries(db, count);
  const found: Found[] = [];
  for (const { key, group, id } of places) {
    const delivery = { ...call, key, group };
    if (id !== null) found.push(deliverAgain(db, delivery, id));
    else if (group.stream.topId.compare(group.lastId) > 0) found.push(deliverNew(db, delivery));
  }
  return found;
}

function read({ db, keyspace }: CommandContext, call: ReadCall, reply: Reply): boolean {
  const found = countingHits(keyspace, () => deliver(db, call));
  if (found.length > 0) writeFound(found, reply);
  return found.length > 0;
}

const parts = {
  name: "xreadgroup",
  arity: -7,
  flags: ["write", "blocking", "movablekeys"],
  keys: { first: 0, last: 0, step: 0 },
  keySpecs: [{ flags: "RO access", keys: { keyword: "STREAMS", startFrom: 4, half: true } }],
  group: "stream",
  since: "5.0.0",
  summary: "Delivers entries to a consumer of a group, and can wait for them",
  complexity: "O(log N) per entry",
  arguments:
    "group_consumer=GROUP{group consumer} count:integer=? milliseconds:integer=BLOCK? noack=? " +
    "streams={key@0* id*}",
  parse: (args: Args) => parseRead(args, true),
  findKeys: findStreamKeys,
} as const;

/** The group of a waiting client; null if the key has no stream. */
function groupFor(db: Database, { group }: ReadCall, key: Buffer): Group | null {
  return db.typeOf(key) === "stream" ? findGroup(db, key, group) : null;
}

/** XREADGROUP with BLOCK. A client waits only for new entries. */
const xreadgroupBlocking = defineBlocking<ReadCall>({
  ...parts,
  code: 0x0a0f,
  waits: {
    type: "stream",
    endsWithKey: true,
    keys: ({ keys }) => keys,
    timeoutMs: ({ blockMs }) => blockMs ?? 0,
    begin: read,
    rivals: ({ group }) => group.toString("latin1"),
    isServed({ db }, call, key) {
      const group = groupFor(db, call, key);
      return group === null || group.stream.header.lastId.compare(group.lastId) > 0;
    },
    preload({ db }, call, key) {
      const group = groupFor(db, call, key);
      const consumer = group?.consumer(call.consumer);
      // New entries become pending behind all others.
      group?.pending(maxId);
      if (consumer) group?.pendingIds(consumer.number, maxId);
    },
    serve({ db }, call, key, reply) {
      if (db.typeOf(key) !== "stream")
        throw new CommandError("UNBLOCKED the stream key no longer exists");
      const group = groupFor(db, call, key);
      if (group === null)
        throw new CommandError(
          "NOGROUP the consumer group this client was blocked on no longer exists",
        );
      const count = call.count === 0 ? waitedCount : call.count;
      const delivery = { ...call, key, group, count };
      needDeliveries(
        db,
        db.budget.reading(() => readDelivery(delivery, null)),
      );
      writeFound([deliverNew(db, delivery)], reply);
    },
  },
});

export const xreadgroup = defineCommand<ReadCall>({
  ...parts,
  code: 0x0a0a,
  blocking: { spec: xreadgroupBlocking, isMeant: isBlocking },
  preload({ db }, { keys }, needs) {
    for (const key of keys) needs.read(db, key);
  },
  run(context, call, reply) {
    if (!read(context, call, reply)) reply.nilArray();
  },
});
