/**
 * Idempotent production (XADD with IDMP): a stream remembers the entry created for each recent
 * message of a producer, so that a duplicate adds nothing. A message is forgotten `seconds` after
 * the time in its entry's id, or when its producer has `countMax` newer ones. Reads hide the
 * records of expired messages, and later messages remove them.
 * @module
 */

import { getSafe64, putSafe64 } from "../../../base/bytes.ts";
import { type Budget, ValueSize } from "../budget.ts";
import type { EncodingLimits } from "../encoding-limits.ts";
import type { Part } from "./groups.ts";
import { idBytes, idOf, maxId, zeroId } from "./ids.ts";
import { noKey, section } from "./records.ts";
import type { Stream } from "./stream.ts";

export const productionMax = { seconds: 86_400, countMax: 10_000 } as const;

/** Maximum number of expired message records that one new message removes, per producer. */
const sweptMax = 16;

export interface Message {
  readonly producer: Buffer;
  /** The idempotency id. */
  readonly name: Buffer;
}

export interface Produced extends Message {
  readonly id: Buffer;
}

export interface ProductionState {
  seconds: number;
  countMax: number;
  /** Total counts of new and duplicate messages. */
  added: number;
  repeated: number;
}

/** `length u32 | producer | parts` */
function keyOf(producer: Buffer, ...parts: Buffer[]): Buffer {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(producer.length);
  return Buffer.concat([length, producer, ...parts]);
}

const orderKeyOf = ({ producer, id, name }: Produced): Buffer =>
  keyOf(producer, id, Buffer.of(0), name);

/** The stream's own state, or null if it has none. */
export function storedProduction({ records }: Stream): ProductionState | null {
  const bytes = records.get(section.production, noKey);
  if (bytes === null) return null;
  const seconds = bytes.readUInt32BE(0);
  const countMax = bytes.readUInt32BE(4);
  return { seconds, countMax, added: getSafe64(bytes, 8), repeated: getSafe64(bytes, 16) };
}

/** Returns the stream's state, or the server's defaults if it has none. */
export function productionOf(
  stream: Stream,
  { values }: EncodingLimits,
  nowMs: number,
): Production {
  const seconds = Number(values["stream-idmp-duration"]);
  const countMax = Number(values["stream-idmp-maxsize"]);
  const state = storedProduction(stream) ?? { seconds, countMax, added: 0, repeated: 0 };
  return new Production(stream, state, nowMs);
}

export class Production {
  private readonly stream: Stream;
  /** Changes are written to the keyspace by `save`. */
  readonly state: ProductionState;
  /** Messages with lower ids have expired. */
  private readonly liveFrom: Buffer;

  constructor(stream: Stream, state: ProductionState, nowMs: number) {
    this.stream = stream;
    this.state = state;
    this.liveFrom = idOf(BigInt(Math.max(0, nowMs - state.seconds * 1000 + 1)), 0n);
  }

  save(): void {
    const { seconds, countMax, added, repeated } = this.state;
    const bytes = Buffer.alloc(24);
    bytes.writeUInt32BE(seconds, 0);
    bytes.writeUInt32BE(countMax, 4);
    putSafe64(bytes, Math.min(added, Number.MAX_SAFE_INTEGER), 8);
    putSafe64(bytes, Math.min(repeated, Number.MAX_SAFE_INTEGER), 16);
    this.stream.records.set(section.production, noKey, bytes);
  }

  private storedId({ producer, name }: Message): Buffer | null {
    const id = this.stream.records.get(section.produced, keyOf(producer, name));
    return id && Buffer.from(id);
  }

  /**
   * Returns the id of the message's entry, which may have been deleted, or null if the message is
   * unknown.
   */
  idOf(message: Message): Buffer | null {
    const id = this.storedId(message);
    return id !== null && id.compare(this.liveFrom) >= 0 ? id : null;
  }

  /** The records of all messages in order, including expired ones. */
  private get all(): Part {
    const { records } = this.stream;
    const from = records.countBelow(section.producedInOrder, noKey);
    const end = records.countBelow(section.entries, noKey);
    return { from, count: end - from };
  }

  /** A producer's messages with ids of at least `start`. */
  private partOf(producer: Buffer, start: Buffer): Part {
    const { records } = this.stream;
    const from = records.countBelow(section.producedInOrder, keyOf(producer, start));
    // The byte after the id is 0.
    const behind = keyOf(producer, maxId, Buffer.of(1));
    return { from, count: records.countBelow(section.producedInOrder, behind) - from };
  }

  private read({ from, count }: Part): Produced[] {
    const found: Produced[] = [];
    this.stream.records.visit(from, count, (buffer, start, end) => {
      const key = Buffer.from(buffer.subarray(start, end));
      const idAt = 4 + key.readUInt32BE(0);
      const id = key.subarray(idAt, idAt + idBytes);
      const name = key.subarray(idAt + idBytes + 1);
      found.push({ producer: key.subarray(4, idAt), name, id });
    });
    return found;
  }

  /** The unexpired messages of each producer that has any. */
  liveParts(): Part[] {
    const parts: Part[] = [];
    const { from, count } = this.all;
    for (let at = from; at < from + count;) {
      const part = this.partOf(this.read({ from: at, count: 1 })[0].producer, this.liveFrom);
      if (part.count > 0) parts.push(part);
      at = part.from + part.count;
    }
    return parts;
  }

  liveMessages(): Produced[] {
    return this.liveParts().flatMap((part) => this.read(part));
  }

  /**
   * Counts and records a new message, and saves the state. @throws OverBudget before any change.
   */
  record(budget: Budget, message: Produced): void {
    const outdated = budget.reading(() => this.outdatedBy(message));
    const size = new ValueSize();
    for (const { producer, name } of [...outdated, message])
      size.add(producer.length + name.length, 2);
    budget.need(size.units, size.bytes);
    for (const old of outdated) {
      this.stream.records.delete(section.produced, keyOf(old.producer, old.name));
      this.stream.records.delete(section.producedInOrder, orderKeyOf(old));
    }
    this.store(message);
    this.state.added++;
    this.save();
  }

  /** The records that a new message replaces. */
  private outdatedBy(message: Message): Produced[] {
    const { from, count } = this.all;
    const outdated = this.oldestOf(message.producer, this.state.countMax - 1);
    const id = this.storedId(message);
    if (id !== null) outdated.push({ ...message, id });
    if (count === 0) return outdated;
    // A producer may never return. Checking two other producers removes more records than one
    // message adds.
    for (const turn of [0, 1]) {
      const scattered = Math.imul(2 * this.state.added + turn, 0x9e3779b1) >>> 0;
      const [other] = this.read({ from: from + (scattered % count), count: 1 });
      outdated.push(...this.oldestOf(other.producer, this.state.countMax));
    }
    return outdated;
  }

  /** Messages of a producer that have expired, or that exceed `countMax`. */
  private oldestOf(producer: Buffer, countMax: number): Produced[] {
    const { from, count } = this.partOf(producer, zeroId);
    const expired = count - this.partOf(producer, this.liveFrom).count;
    return this.read({ from, count: Math.max(count - countMax, Math.min(expired, sweptMax)) });
  }

  /** Writes the records for a message that does not have any yet. */
  store(message: Produced): void {
    const { records } = this.stream;
    records.set(section.produced, keyOf(message.producer, message.name), message.id);
    records.set(section.producedInOrder, orderKeyOf(message), noKey);
  }

  /** Discards all messages. @throws OverBudget before any change. */
  clear(): void {
    const { records } = this.stream;
    const count = 2 * this.all.count;
    records.requireRemovalBudget(count);
    records.deleteRange(records.countBelow(section.produced, noKey), count);
  }
}
