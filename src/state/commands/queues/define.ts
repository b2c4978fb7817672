/**
 * Defines the writes of queues. Only the node proposes them, after it has checked the request. The
 * arguments are the name of the queue, the fields in their order, and then the fields of each entry
 * of a batch. Numbers are decimal. Each write does bounded work, so no budget applies.
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import type { Keyspace } from "../../keyspace/api.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { Args } from "../args.ts";
import { type CommandSpec, defineCommand, type KeyPreload } from "../command.ts";
import { catalogKey } from "./catalog.ts";
import { idBytes } from "./message.ts";
import { treeKey } from "./queue.ts";

interface Kinds {
  /** 0 to `numberMax`. */
  readonly number: number;
  /** At most `textBytesMax` characters, one per byte. */
  readonly text: string;
  /** A message id as 32 hex digits. */
  readonly id: string;
  readonly bytes: Buffer;
}
type Layout = Readonly<Record<string, keyof Kinds>>;
export type Fields<Of extends Layout> = { readonly [Name in keyof Of]: Kinds[Of[Name]] };

/** The sum of a time and such a number fits into 48 bits. */
const numberMax = 2 ** 46;
/** A deduplication id with its group. */
const textBytesMax = 260;
const entriesMax = 100;

/** A single write stops copying messages to another queue after this many bytes. */
export const movedBytesMax = 1 << 20;

const malformed = (): CommandError => new CommandError("ERR malformed write to a queue");

interface QueueWrite<Head extends Layout, Each extends Layout> {
  readonly name: string;
  readonly fields: Fields<Head>;
  readonly entries: readonly Fields<Each>[];
}

interface Definition<Head extends Layout, Each extends Layout>
  extends Pick<CommandSpec, "name" | "code" | "summary" | "frees"> {
  readonly fields?: Head;
  readonly each?: Each;
  /** See `PreloadHints.appends`. */
  readonly appends?: true;
  /** See `PreloadHints.pages`. */
  readonly pages?: "named";
  /** "only": the write does not read its queue, whose record may be corrupted. */
  readonly usesCatalog?: true | "only";
  /** For a write that may move messages: the target queue, or null if it depends on the message. */
  target?(fields: Fields<Head>): string | null;
  run(keyspace: Keyspace, write: QueueWrite<Head, Each>, reply: Reply): void;
}

export interface QueueCommand<Head extends Layout, Each extends Layout> {
  readonly spec: CommandSpec;
  args(name: string, fields: Fields<Head>, entries?: readonly Fields<Each>[]): Args;
}

type Pairs = readonly (readonly [name: string, kind: keyof Kinds])[];

function readField(args: Args, at: number, kind: keyof Kinds): Kinds[keyof Kinds] {
  if (kind === "bytes") return args.bytes(at);
  if (kind === "number") {
    const value = args.long(at);
    if (value >= 0 && value <= numberMax) return value;
  } else if (kind === "id" && args.length(at) === idBytes)
    return args.buffer.toString("hex", args.start(at), args.end(at));
  else if (kind === "text" && args.length(at) <= textBytesMax) return args.text(at);
  throw malformed();
}

function readFields(args: Args, from: number, pairs: Pairs): never {
  const fields: Record<string, unknown> = {};
  for (const [n, [name, kind]] of pairs.entries()) fields[name] = readField(args, from + n, kind);
  return fields as never;
}

/** A string takes one byte per character, and an id one byte per two characters. */
type Part = readonly [value: Buffer | string, kind: keyof Kinds];

function addFields(parts: Part[], fields: Readonly<Record<string, unknown>>, pairs: Pairs): void {
  for (const [name, kind] of pairs)
    parts.push([kind === "bytes" ? (fields[name] as Buffer) : String(fields[name]), kind]);
}

/** Writes all parts into one Buffer. A Buffer for each of them would slow batches down. */
function argsOf(parts: readonly Part[]): Args {
  const args = new Args();
  let end = 0;
  for (const [{ length }, kind] of parts) {
    args.starts.push(end);
    end += kind === "id" ? length >> 1 : length;
    args.count = args.ends.push(end);
  }
  args.buffer = Buffer.allocUnsafe(end);
  parts.forEach(([value, kind], n) => {
    if (typeof value !== "string") args.buffer.set(value, args.starts[n]);
    else args.buffer.write(value, args.starts[n], kind === "id" ? "hex" : "latin1");
  });
  return args;
}

export function queueCommand<
  const Head extends Layout = Record<never, never>,
  const Each extends Layout = Record<never, never>,
>(definition: Definition<Head, Each>): QueueCommand<Head, Each> {
  type Write = QueueWrite<Head, Each>;
  const { name, code, summary, frees, pages, target = () => "" } = definition;
  const head: Pairs = Object.entries(definition.fields ?? {});
  const each: Pairs = Object.entries(definition.each ?? {});
  const spec = defineCommand<Write>({
    name,
    code,
    summary,
    ...(frees ? { frees } : {}),
    arity: -2 - head.length,
    flags: ["write"],
    keys: { first: 0, last: 0, step: 0 },
    group: "server",
    isOwn: true,
    touches: false,
    parse(args) {
      const rest = args.count - 1 - head.length;
      const count = rest === 0 ? 0 : rest / each.length;
      if (!Number.isInteger(count) || count < 0 || count > entriesMax) throw malformed();
      const entries: Fields<Each>[] = [];
      for (let n = 0; n < count; n++)
        entries.push(readFields(args, 1 + head.length + n * each.length, each));
      const name = readField(args, 0, "text") as string;
      return { name, fields: readFields(args, 1, head), entries };
    },
    cost: { resultBytesMin: ({ fields }) => (target(fields) === "" ? 0 : movedBytesMax) },
    preload: {
      ...(pages ? { pages } : {}),
      appends: () => definition.appends === true,
      keys({ keyspace: { internal } }, write: Write, needs: KeyPreload) {
        if (definition.usesCatalog !== "only") needs.read(internal, treeKey(write.name));
        if (definition.usesCatalog) needs.read(internal, catalogKey);
        const other = target(write.fields);
        if (other === null) needs.requestDryRun();
        else if (other !== "") needs.read(internal, treeKey(other));
      },
    },
    run: ({ keyspace }, write, reply) => definition.run(keyspace, write, reply),
  });
  return {
    spec: spec as CommandSpec,
    args(queue, fields, entries = []) {
      const parts: Part[] = [[queue, "text"]];
      addFields(parts, fields, head);
      for (const entry of entries) addFields(parts, entry, each);
      return argsOf(parts);
    },
  };
}
