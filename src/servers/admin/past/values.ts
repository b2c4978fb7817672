/**
 * Describes a key's earlier value for people, within bounds.
 * @module
 */
import { type Value, ValueReply } from "../../../resp/values.ts";
import { Args } from "../../../state/commands/args.ts";
import type { CommandContext, CommandSpec } from "../../../state/commands/command.ts";
import { commandNamed } from "../../../state/commands/table.ts";
import { blobKindOf, rowOf } from "../../../state/commands/value-types/table.ts";
import type { Database, ValueType } from "../../../state/keyspace/api.ts";

const rowsMax = 1000;
const bytesMax = 1 << 20;
/** Elements are read in small steps, because each one may be large. */
const stepRows = 10;

/** Runs a read command on the key. */
type Ask = (name: string, ...words: (string | number)[]) => Value;
type Row = Buffer[];

function cellsOf(value: Value): Row {
  if (Array.isArray(value)) return value.flatMap(cellsOf);
  return [Buffer.isBuffer(value) ? Buffer.from(value) : Buffer.from(String(value))];
}

function rowsOf(flat: Value, width: number): Row[] {
  const cells = cellsOf(flat);
  return Array.from({ length: cells.length / width }, (_, n) =>
    cells.slice(n * width, (n + 1) * width),
  );
}

function* scanned(ask: Ask, name: string, width: number): Generator<Row> {
  let cursor = "0";
  do {
    const [next, items] = ask(name, cursor, "count", stepRows) as Value[];
    yield* rowsOf(items, width);
    cursor = String(next);
  } while (cursor !== "0");
}

function* ranged(ask: Ask, name: string, ...options: string[]): Generator<Row> {
  for (let start = 0; ; start += stepRows) {
    const rows = rowsOf(ask(name, start, start + stepRows - 1, ...options), 1 + options.length);
    if (rows.length === 0) return;
    yield* rows;
  }
}

function* entries(ask: Ask): Generator<Row> {
  for (let from = "-"; ;) {
    const rows = (ask("xrange", from, "+", "count", stepRows) as Value[]).map(cellsOf);
    if (rows.length === 0) return;
    yield* rows;
    from = `(${rows[rows.length - 1][0]}`;
  }
}

function contentOf(
  db: Database,
  key: Buffer,
  ask: Ask,
  type: ValueType,
): [length: number, rows: Iterable<Row>] {
  const count = (name: string): number => Number(ask(name));
  switch (type) {
    case "string":
      return [count("strlen"), [cellsOf(ask("getrange", 0, bytesMax))]];
    case "json": {
      const row = cellsOf(ask("json.get"));
      return [row[0].length, [row]];
    }
    case "hash":
      return [count("hlen"), scanned(ask, "hscan", 2)];
    case "set":
      return [count("scard"), scanned(ask, "sscan", 1)];
    case "list":
      return [count("llen"), ranged(ask, "lrange")];
    case "zset":
      return [count("zcard"), ranged(ask, "zrange", "withscores")];
    case "stream":
      return [count("xlen"), entries(ask)];
    case "blob": {
      const { kind, head } = db.blob(key);
      const { count: length, facts } = blobKindOf(kind).describe(head);
      return [length, facts.map((texts) => texts.map((text) => Buffer.from(text)))];
    }
  }
}

/** See `PastValue` in past.proto. @param key - Must exist. */
export function describeValue(context: CommandContext, key: Buffer) {
  const { db } = context;
  const ask: Ask = (name, ...words) => {
    const spec = commandNamed(name) as CommandSpec;
    const reply = new ValueReply(false);
    spec.run(context, spec.parse(Args.of(key, ...words.map(String))), reply);
    return reply.take();
  };
  const type = db.typeOf(key) as ValueType;
  const [length, all] = contentOf(db, key, ask, type);
  const rows: { cells: Row }[] = [];
  let bytesLeft = bytesMax;
  let complete = true;
  for (const row of all) {
    complete = rows.length < rowsMax && bytesLeft > 0;
    if (!complete) break;
    const cells = row.map((cell) => {
      const kept = cell.subarray(0, Math.max(0, bytesLeft));
      bytesLeft -= cell.length;
      return kept;
    });
    rows.push({ cells });
  }
  return {
    type: rowOf(db, key, type).name,
    expireAtMs: BigInt(Math.max(0, db.expireAt(key))),
    length: BigInt(length),
    rows,
    complete: complete && bytesLeft >= 0,
  };
}
