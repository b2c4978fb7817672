/**
 * CLUSTER KEYSLOT key; COUNTKEYSINSLOT slot; GETKEYSINSLOT slot count. The last two look at all
 * keys of this node's database 0, so they are O(N) with N keys. Redis has an index for them.
 * @module
 */
import { slotCount } from "../../../../../base/slots.ts";
import { Args } from "../../../../../state/commands/args.ts";
import { look } from "../../../../../state/commands/look.ts";
import { slotOf } from "../../../../../state/commands/slot.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import type { Call } from "../../../context.ts";
import { clusterOf } from "./nodes-of.ts";

const pageKeys = 1024;

export function keyslot(call: Call): void {
  clusterOf(call);
  call.reply.integer(slotOf(call.args.bytes(0)));
}

/**
 * Returns up to `countMax` keys in a slot, omitting those that the client's user may not access.
 */
function keysIn({ server, client, reply }: Call, slot: number, countMax: number): Buffer[] {
  const { user } = client.session;
  const found: Buffer[] = [];
  let cursor = 0n;
  const page = look(({ keyspace, db }) => {
    const { keys, cursor: next } = keyspace.directory.scan(db.number, cursor, pageKeys);
    for (const key of keys)
      if (slotOf(key) === slot && user.allowsName(key)) found.push(Buffer.from(key));
    cursor = next;
  });
  do server.engine.read(page, 0, new Args(), reply);
  while (cursor !== 0n && found.length < countMax);
  return found.slice(0, countMax);
}

function slotIn({ args }: Call, error: string): number {
  const slot = args.int64(0);
  if (slot < 0n || slot >= BigInt(slotCount)) throw new CommandError(error);
  return Number(slot);
}

export function countkeysinslot(call: Call): void {
  clusterOf(call);
  const slot = slotIn(call, "ERR Invalid slot");
  call.reply.integer(keysIn(call, slot, Number.POSITIVE_INFINITY).length);
}

export function getkeysinslot(call: Call): void {
  clusterOf(call);
  const { args, reply } = call;
  const error = "ERR Invalid slot or number of keys";
  const slot = slotIn(call, error);
  const count = args.int64(1);
  if (count < 0n) throw new CommandError(error);
  const keys = keysIn(call, slot, Number(count));
  reply.array(keys.length);
  for (const key of keys) reply.bulk(key);
}
