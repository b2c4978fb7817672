/**
 * CLUSTER KEYSLOT key; COUNTKEYSINSLOT slot; GETKEYSINSLOT slot count. The last two look at all
 * keys of this node's database 0, so they are O(N) with N keys. Redis has an index for them.
 * @module
 */
import { slotCount } from "../../../../../base/slots.ts";
import { systemScheduler } from "../../../../../platform/process/scheduler.ts";
import { readLocally } from "../../../../../replica/api/call.ts";
import { Args } from "../../../../../state/commands/args.ts";
import { look } from "../../../../../state/commands/look.ts";
import { listedPage } from "../../../../../state/commands/scanning.ts";
import { slotOf } from "../../../../../state/commands/slot.ts";
import type { Keyspace, ScanPage } from "../../../../../state/keyspace/api.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import type { Call } from "../../../context.ts";
import { requireData } from "../../../known-state.ts";

const pageKeys = 1024;

export function keyslot(call: Call): void {
  call.reply.integer(slotOf(call.args.bytes(0)));
}

/**
 * Passes up to `countMax` keys in a slot to `answer`, omitting those that the client's user may not
 * access. Outside a transaction, other clients are served between the pages.
 */
function withKeysIn(
  { server, client, reply, isQueued }: Call,
  slot: number,
  countMax: number,
  answer: (keys: Buffer[]) => void,
): void | Promise<void> {
  requireData(server.engine);
  const { user } = client.session;
  const found: Buffer[] = [];
  let cursor = 0n;
  let isDone = false;
  const read = ({ directory }: Keyspace): ScanPage => listedPage(directory, 0, cursor, pageKeys);
  const take = (page: ScanPage): void => {
    for (const key of page.keys)
      if (slotOf(key) === slot && user.allowsName(key)) found.push(Buffer.from(key));
    cursor = page.cursor;
    isDone = cursor === 0n || found.length >= countMax;
  };
  const inTurns = async (): Promise<void> => {
    while (!isDone && !client.closed) {
      await systemScheduler.yieldNow();
      requireData(server.engine);
      take(await readLocally(server.engine, read));
    }
    answer(found.slice(0, countMax));
  };
  if (isQueued !== true) return inTurns();
  // Nothing else runs in the meantime, so the limits of the client's transaction apply.
  const { isOwn: _, ...page } = look(({ keyspace }) => take(read(keyspace)));
  while (!isDone) server.engine.read(page, 0, new Args(), reply);
  answer(found.slice(0, countMax));
}

function slotIn({ args }: Call, error: string): number {
  const slot = args.int64(0);
  if (slot < 0n || slot >= BigInt(slotCount)) throw new CommandError(error);
  return Number(slot);
}

export function countkeysinslot(call: Call): void | Promise<void> {
  const slot = slotIn(call, "ERR Invalid slot");
  return withKeysIn(call, slot, Infinity, (keys) => call.reply.integer(keys.length));
}

export function getkeysinslot(call: Call): void | Promise<void> {
  const { args, reply } = call;
  const error = "ERR Invalid slot or number of keys";
  const slot = slotIn(call, error);
  const count = args.int64(1);
  if (count < 0n) throw new CommandError(error);
  return withKeysIn(call, slot, Number(count), (keys) => {
    reply.array(keys.length);
    for (const key of keys) reply.bulk(key);
  });
}
