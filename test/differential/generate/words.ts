/**
 * Arguments for random commands: few different keys, so that commands affect each other, and values
 * around all limits of the commands.
 * @module
 */
import type { Choices } from "../random.ts";

const binary = Buffer.from([0, 255, 13, 10, 128, 36]);
const keys = ["a", "b", "c", "d", "{t}1", "{t}2", "Key:With:Colons", "a*b[c]?", ""];
/** Keys that usually contain a value of this type. */
const collections = {
  hash: ["h1", "h2", "{t}h"],
  list: ["l1", "l2", "{t}l"],
  set: ["s1", "s2", "{t}s"],
  stream: ["x1", "x2", "{t}x"],
  zset: ["z1", "z2", "{t}z"],
} as const;
export type CollectionType = keyof typeof collections;
const collectionTypes = Object.keys(collections) as CollectionType[];
/** Fields and elements. The last one is too long for the compact encodings of Redis. */
const elements = ["a", "b", "c", "ab", "", "1", "2", "10", "-5", "0.5", "x", "z".repeat(65)];
const integers = ["0", "1", "-1", "2", "7", "10", "42", "100", "9999", "10000", "-100"];
const extremes = [
  "9223372036854775807",
  "-9223372036854775808",
  "9223372036854775808",
  "9223372036854775806",
  "999999999999999",
  "1000000000000000",
  "-999999999999999",
  "4294967295",
  "4294967296",
  "2147483648",
  "007",
  "+1",
  "-0",
  " 1",
  "1 ",
  "1.0",
  "1e3",
  "",
  "abc",
  "0x10",
];
/**
 * Strongroom stores times above 2^53 - 1 as the largest safe integer, so this list contains only
 * those that cause errors.
 */
const wrongTimes = ["9223372036854775807", "9223372036854775808", "-9223372036854775808", "x", ""];
const floats = [
  "0.1",
  "10.5",
  "3.0e3",
  "-2.5",
  "1e-5",
  "5.0e-20",
  "123456789.123456789",
  "1e17",
  "1e300",
  "-1e300",
  "inf",
  "-inf",
  "nan",
  "1e4931",
  "1e5000",
  "1e-5000",
  "0x1p-3",
  ".5",
  "5.",
  "1e",
  "- 1",
  "0.30000000000000004",
  "3.14159265358979323846264338327950288",
  "17976931348623157081452742373170435",
];
const texts = ["hello", "", "foobar", "The quick brown fox", "x".repeat(44), "y".repeat(45)];
const patterns = [
  "*",
  "a*",
  "*[a-c]*",
  "?",
  "[^a]",
  "\\a",
  "{t}*",
  "*1",
  "",
  "**",
  "a[",
  "[b-",
  "[]",
  "[z-a]",
];

/** Generates random arguments. */
export class Words {
  readonly choices: Choices;

  constructor(choices: Choices) {
    this.choices = choices;
  }

  /** Usually a string's key. */
  key(): Buffer {
    if (this.choices.once(10)) return this.keyOf(this.choices.of(collectionTypes));
    return this.stringKey();
  }
  /** The key of a string, or a missing key, for commands that do not know other types. */
  stringKey(): Buffer {
    return this.choices.once(15) ? binary : Buffer.from(this.choices.of(keys));
  }
  /** Usually the key of a value of this type. It is never one of the string keys. */
  keyOf(type: CollectionType): Buffer {
    const actual = this.choices.once(15) ? this.choices.of(collectionTypes) : type;
    return Buffer.from(this.choices.of(collections[actual]));
  }
  /** Two keys of the same kind, for commands that move a value. */
  keyPair(): [Buffer, Buffer] {
    if (this.choices.once(2)) return [this.stringKey(), this.stringKey()];
    const type = this.choices.of(collectionTypes);
    return [this.keyOf(type), this.keyOf(type)];
  }
  /** A field of a hash, a member, or an element of a list. */
  element(): Buffer {
    if (this.choices.once(12)) return this.value();
    if (this.choices.once(6)) return Buffer.from(`m${this.choices.below(40)}`);
    return Buffer.from(this.choices.of(elements.slice(0, this.choices.once(20) ? undefined : -1)));
  }
  integer(): string {
    if (this.choices.once(6)) return this.choices.of(extremes);
    if (this.choices.once(4)) return String(this.choices.below(200_000) - 100_000);
    return this.choices.of(integers);
  }
  float(): string {
    if (this.choices.once(3)) return this.integer();
    if (this.choices.once(3))
      return `${this.choices.below(2000) - 1000}.${this.choices.below(1_000_000)}`;
    return this.choices.of(floats);
  }
  bytes(): Buffer {
    const length = this.choices.below(24);
    return Buffer.from(this.choices.list(length, () => this.choices.below(256)));
  }
  value(): Buffer {
    const kind = this.choices.below(6);
    if (kind === 0) return Buffer.from(this.integer());
    if (kind === 1) return Buffer.from(this.float());
    if (kind === 2) return this.bytes();
    if (kind === 3) return Buffer.from(this.choices.of(extremes));
    if (kind === 4) return Buffer.from([0xff, 0xff, this.choices.below(256)]);
    return Buffer.from(this.choices.of(texts));
  }
  pattern(): string {
    return this.choices.of(patterns);
  }
  /** A position in a string. */
  position(): string {
    return this.choices.once(20) ? this.integer() : String(this.choices.below(30) - 10);
  }
  /** A bit offset, small enough for strings of a few kilobytes. */
  bit(): string {
    if (this.choices.once(25)) return this.choices.of(["-1", "4294967296", "x", "99999999999"]);
    return String(this.choices.once(10) ? this.choices.below(9000) : this.choices.below(200));
  }
  /**
   * Time from now: far in the future, so that no key expires on only one of the servers; invalid;
   * or in the past.
   */
  private duration(least: number): string {
    if (this.choices.once(6)) return this.choices.of(wrongTimes);
    if (this.choices.once(6)) return this.choices.of(["0", "-1", "-100"]);
    return String(least + this.choices.below(1_000_000) * 10);
  }
  seconds(): string {
    return this.duration(10_000);
  }
  milliseconds(): string {
    return this.duration(10_000_000);
  }
  /** A Unix time: far in the future, or in the past. */
  unixSeconds(): string {
    return this.choices.once(6) ? this.pastSeconds() : this.futureSeconds();
  }
  pastSeconds(): string {
    return this.choices.of(["1", "0", "-5", "1000000000"]);
  }
  futureSeconds(): string {
    return String(4 * 10 ** 9 + this.choices.below(1000) * 100);
  }
  unixMilliseconds(seconds = this.unixSeconds()): string {
    return `${seconds}${this.choices.of(["000", "499", "500", "999"])}`;
  }
  /** Includes each option with the given probability. */
  options(chance: number, ...options: (() => (string | Buffer)[])[]): (string | Buffer)[] {
    return options.flatMap((option) => (this.choices.once(chance) ? option() : []));
  }
}
