/**
 * Reads a stream with XINFO, XPENDING and XRANGE, and encodes it in the RDB format of Redis 8.8
 * (rdb.c). It reads the last id after everything else, so that no part refers to a later one.
 * @module
 */
import type { Value } from "../../resp/values.ts";
import { listpackOf } from "../../state/commands/rdb/listpack.ts";
import { rdbType } from "../../state/commands/rdb/payload.ts";
import { encodeLength, encodeLong, encodeString } from "../../state/commands/rdb/strings.ts";
import { idOf } from "../../state/keyspace/streams/ids.ts";
import type { RdbValue } from "../rdb/records.ts";
import { ask, KeyChanged, pageElements, version } from "./by-type.ts";
import { fieldOf, type ScanSource } from "./source.ts";

/** Redis's default for `stream-node-max-entries`, and for both limits of idempotent producers. */
const nodeEntries = 100;
const producerLimit = 100;

type Entry = [id: Buffer, fields: Buffer[]];
type PendingRow = [id: Buffer, consumer: Buffer, idleMs: number, deliveries: number | bigint];

const halvesOf = (id: Value | undefined): bigint[] =>
  String(id ?? "0-0")
    .split("-")
    .map(BigInt);

function rawId(id: Buffer): Buffer {
  const [ms, sequence] = halvesOf(id);
  return idOf(ms, sequence);
}

/** The smallest id after this one. Servers before 6.2 have no exclusive ranges. */
function idAfter(id: Buffer): string {
  const [ms, sequence] = halvesOf(id);
  return sequence === 2n ** 64n - 1n ? `${ms + 1n}-0` : `${ms}-${sequence + 1n}`;
}

const encodeNumber = (value: Value | undefined): Buffer =>
  encodeLong(BigInt.asUintN(64, BigInt(String(value ?? -1))));

function encodeTime(ms: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64LE(BigInt(ms));
  return bytes;
}

/** The pages of a range command whose rows begin with an id. */
async function* pagesOf<Row extends [Buffer, ...unknown[]]>(
  read: (from: string) => Promise<Value>,
) {
  for (let from = "-"; ;) {
    const rows = (await read(from)) as unknown as Row[];
    yield rows;
    if (rows.length < pageElements) return;
    from = idAfter(rows[rows.length - 1][0]);
  }
}

function encodeNode(entries: readonly Entry[]): Buffer {
  const numbers = (...values: (number | bigint)[]): Buffer[] =>
    values.map((n) => Buffer.from(String(n)));
  const [[firstId]] = entries;
  const first = halvesOf(firstId);
  const rows = entries.flatMap(([id, fields]) => {
    const distances = halvesOf(id).map((half, n) => BigInt.asIntN(64, half - first[n]));
    return numbers(0, ...distances, fields.length / 2).concat(fields, numbers(fields.length + 4));
  });
  // The header has no shared field names, so each entry lists its own.
  const pack = listpackOf(numbers(entries.length, 0, 0, 0).concat(rows));
  return Buffer.concat([encodeString(rawId(firstId)), encodeString(pack)]);
}

function encodeIds(rows: readonly PendingRow[] = []): Buffer {
  return Buffer.concat([encodeLength(rows.length)].concat(rows.map(([id]) => rawId(id))));
}

async function readGroup(source: ScanSource, key: Buffer, group: Value): Promise<Buffer> {
  const name = fieldOf(group, "name") as Buffer;
  const read = (from: string) => ask(source, "XPENDING", key, name, from, "+", `${pageElements}`);
  const pending = (await Array.fromAsync(pagesOf<PendingRow>(read))).flat();
  const listed = (await ask(source, "XINFO", "CONSUMERS", key, name)) as Value[];
  const nowMs = Date.now();
  // XPENDING shows an idle time of -1 for an entry that XNACK has released.
  const owned = Map.groupBy(pending, ([, consumer, idleMs]) =>
    idleMs < 0 ? null : consumer.toString("latin1"),
  );
  const consumers = new Map<string, Value>();
  for (const owner of owned.keys()) if (owner !== null) consumers.set(owner, []);
  for (const row of listed) consumers.set((fieldOf(row, "name") as Buffer).toString("latin1"), row);
  const encodeConsumer = ([owner, row]: [string, Value]): Buffer[] => {
    const idleMs = Number(fieldOf(row, "idle") ?? 0);
    const inactiveMs = Number(fieldOf(row, "inactive") ?? idleMs);
    const times = [nowMs - idleMs, inactiveMs < 0 ? -1 : nowMs - inactiveMs].map(encodeTime);
    return [encodeString(Buffer.from(owner, "latin1")), ...times, encodeIds(owned.get(owner))];
  };
  return Buffer.concat([
    encodeString(name),
    ...halvesOf(fieldOf(group, "last-delivered-id")).map(encodeLong),
    encodeNumber(fieldOf(group, "entries-read")),
    encodeLength(pending.length),
    ...pending.flatMap(([id, , idleMs, deliveries]) => [
      rawId(id),
      encodeTime(idleMs < 0 ? 0 : nowMs - idleMs),
      encodeNumber(deliveries),
    ]),
    encodeLength(consumers.size),
    ...[...consumers].flatMap(encodeConsumer),
    encodeIds(owned.get(null)),
  ]);
}

/**
 * @param lose - Called if the stream remembers messages of idempotent producers, which no command
 *   shows.
 * @throws KeyChanged, IMPORT_SOURCE_FAILED.
 */
export async function readStream(source: ScanSource, key: Buffer, lose: () => void) {
  const groups: Buffer[] = [];
  for (const group of (await ask(source, "XINFO", "GROUPS", key)) as Value[]) {
    try {
      groups.push(await readGroup(source, key, group));
    } catch (error) {
      // Tracking does not report XGROUP DESTROY, so the stream must not count as deleted. If it is
      // gone, the commands below notice that.
      if (!(error instanceof KeyChanged)) throw error;
    }
  }
  const nodes: Buffer[] = [];
  let length = 0;
  const read = (from: string) => ask(source, "XRANGE", key, from, "+", "COUNT", `${pageElements}`);
  for await (const entries of pagesOf<Entry>(read)) {
    for (let at = 0; at < entries.length; at += nodeEntries)
      nodes.push(encodeNode(entries.slice(at, at + nodeEntries)));
    length += entries.length;
  }
  const info = await ask(source, "XINFO", "STREAM", key);
  if (Number(fieldOf(info, "iids-tracked") ?? 0) > 0) lose();
  const ids = ["last-generated-id", "recorded-first-entry-id", "max-deleted-entry-id"];
  const limits = ["idmp-duration", "idmp-maxsize"].map((name) => fieldOf(info, name));
  const parts = [
    encodeLength(nodes.length),
    ...nodes,
    encodeLength(length),
    ...ids.flatMap((name) => halvesOf(fieldOf(info, name))).map(encodeLong),
    encodeNumber(fieldOf(info, "entries-added") ?? length),
    encodeLength(groups.length),
    ...groups,
    ...[...limits.map((limit) => limit ?? producerLimit), 0, 0, 0].map(encodeNumber),
  ];
  return { type: rdbType.releasedStream, version, parts } satisfies RdbValue;
}
