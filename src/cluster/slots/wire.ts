// Request of the leader of another group, and the reply. Integers are big-endian.
//
//   count u32 | count × (length u32 | bytes)
//
//   request                                                         reply
//   "state"                                                         name, text, name, text …
//   "change" | for each row: name, expected text, new text          "1", or "0": refused
//   "begin" | target group, slots                                   number of the new move
//   "environment"                                                   digests (environment.ts)
//   "time"                                                          ms since 1970
//   "write" | one row | for each key: name, expiry, payload         "1", or "0": refused
/**
 * The calls of `GroupSide` as messages.
 * @module
 */
import { ByteReader, ByteWriter } from "../../base/bytes.ts";
import { StrongroomError } from "../../base/errors.ts";
import { formatSlots, parseSlots } from "../../base/slots.ts";
import type { MovedKey } from "../../state/commands/server/moved-keys.ts";
import { SlotState, type SlotTable } from "../../state/keyspace/slots/state.ts";
import type { RowChange } from "../../state/keyspace/stored-rows.ts";
import type { GroupSide } from "./group-side.ts";

type Part = string | Buffer;

function encode(parts: readonly Part[]): Buffer {
  const writer = new ByteWriter().u32(parts.length);
  for (const part of parts) {
    const bytes = typeof part === "string" ? Buffer.from(part, "latin1") : part;
    writer.u32(bytes.length).bytes(bytes);
  }
  return writer.finish();
}

/** @throws FORMAT_TRUNCATED, FORMAT_TRAILING. */
function decode(message: Buffer): Buffer[] {
  const reader = new ByteReader(message);
  const parts: Buffer[] = [];
  for (let left = reader.u32(); left > 0; left--) parts.push(reader.bytes(reader.u32()));
  reader.finish();
  return parts;
}

/** Another group, whose leader answers `call`. */
export class RemoteSide implements GroupSide {
  private readonly call: (request: Buffer) => Promise<Buffer>;

  constructor(call: (request: Buffer) => Promise<Buffer>) {
    this.call = call;
  }

  async state(): Promise<SlotState> {
    const texts = decode(await this.call(encode(["state"]))).map((part) => part.toString("latin1"));
    const rows = new Map<string, string>();
    for (let n = 0; n < texts.length; n += 2) rows.set(texts[n], texts[n + 1]);
    return new SlotState(rows);
  }

  change(changes: readonly RowChange[]): Promise<boolean> {
    return this.send(["change", ...changes.flatMap(({ name, from, to }) => [name, from, to])]);
  }

  /** Asks for a move of this group's slots. @returns its number. */
  async begin(target: number, slots: SlotTable): Promise<number> {
    const reply = await this.call(encode(["begin", String(target), formatSlots(slots)]));
    return Number(decode(reply)[0]);
  }

  async environment(): Promise<string[]> {
    return decode(await this.call(encode(["environment"]))).map(String);
  }

  async nowMs(): Promise<number> {
    return Number(decode(await this.call(encode(["time"])))[0]);
  }

  write({ name, from, to }: RowChange, keys: readonly MovedKey[]): Promise<boolean> {
    const parts = keys.flatMap(({ key, expireAt, payload }) => [key, String(expireAt), payload]);
    return this.send(["write", name, from, to, ...parts]);
  }

  private async send(parts: readonly Part[]): Promise<boolean> {
    return decode(await this.call(encode(parts)))[0]?.toString() === "1";
  }
}

/**
 * Answers a request of another node.
 * @param begin - Begins a move.
 * @throws FORMAT_*, and as `GroupSide` and `begin`.
 */
export async function answer(
  side: GroupSide,
  begin: (target: number, slots: SlotTable) => Promise<number>,
  request: Buffer,
  environment: () => Promise<string[]> = async () => [],
): Promise<Buffer> {
  const [kind, ...parts] = decode(request);
  const text = (at: number): string => parts[at]?.toString("latin1") ?? "";
  const rowAt = (at: number): RowChange => {
    return { name: text(at), from: text(at + 1), to: text(at + 2) };
  };
  /** Positions of the groups of three parts. */
  const triples = (first: number): number[] => {
    if (parts.length % 3 !== 0 || parts.length < first) throw invalid();
    return Array.from({ length: (parts.length - first) / 3 }, (_, n) => first + 3 * n);
  };
  switch (kind?.toString()) {
    case "state":
      return encode([...(await side.state()).rows].flat());
    case "begin":
      return encode([String(await begin(Number(text(0)), parseSlots(text(1))))]);
    case "environment":
      return encode(await environment());
    case "time":
      return encode([String(await side.nowMs())]);
    case "change":
      return encode([(await side.change(triples(0).map(rowAt))) ? "1" : "0"]);
    case "write": {
      const keys = triples(3).map((at): MovedKey => {
        const key = parts[at];
        const payload = parts[at + 2];
        return { key, expireAt: Number(text(at + 1)), payload };
      });
      return encode([(await side.write(rowAt(0), keys)) ? "1" : "0"]);
    }
    default:
      throw invalid();
  }
}

const invalid = (): StrongroomError =>
  new StrongroomError("FORMAT_RANGE", "a request of another group");
