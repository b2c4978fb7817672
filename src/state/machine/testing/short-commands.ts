/**
 * For tests: random commands around the limits of the encodings. Most are ordinary calls on a few
 * keys, so that collections grow to several pages and shrink again. Texts have one character per
 * byte.
 * @module
 */

type Words = readonly string[];

const types = ["string", "hash", "list", "set", "zset", "stream"] as const;
type Type = (typeof types)[number];

const oddNumbers = [
  ...["0", "-0", "+1", "007", "1.0", "-1", "", " 1", "1e3", "0.1", "-2.5", ".5", "5.", "1.2.3"],
  ...["inf", "nan", "999999999999999", "-999999999999999", "1000000000000000", "9999999999"],
  ...["10000000000", "9223372036854775807", "-9223372036854775808", "0.30000000000001", "-"],
  ...["127", "128", "4095", "4096", "-4096", "-4097", "32768", "8388608", "2147483648"],
];
const oddLengths = [0, 1, 63, 64, 65, 125, 126, 127, 128, 254, 255, 508, 509, 512, 513, 1900, 2100];
const limitNames = [
  ...["hash-max-listpack-entries", "hash-max-listpack-value", "zset-max-listpack-entries"],
  ...["zset-max-listpack-value", "set-max-intset-entries", "set-max-listpack-entries"],
  ...["set-max-listpack-value", "stream-node-max-bytes", "stream-node-max-entries"],
] as const;

export class ShortCommands {
  private readonly next: () => number;
  /** Number of different members, keys per type, and the usual length of a value. */
  private readonly members: number;
  private readonly keys: number;
  private readonly valueBytes: number;
  private readonly types: readonly Type[];
  /** The share of removals. It changes now and then, so that collections grow and shrink. */
  private removals = 0.1;

  /** @param next - Uniform in [0, 1). */
  constructor(next: () => number) {
    this.next = next;
    this.members = this.of([6, 40, 700, 5000]);
    this.keys = this.of([1, 1, 3, 200]);
    this.valueBytes = this.of([3, 20, 60, 300]);
    this.types = this.once(3) ? types : [this.of(types), this.of(types)];
  }

  below(bound: number): number {
    return Math.floor(this.next() * bound);
  }

  once(times: number): boolean {
    return this.below(times) === 0;
  }

  of<Item>(items: readonly Item[]): Item {
    return items[this.below(items.length)];
  }

  /** A threshold of an encoding, and a value for it. */
  limit(): [(typeof limitNames)[number], bigint] {
    return [this.of(limitNames), BigInt(this.of([0, 1, 4, 16, 300, 1000]))];
  }

  private key(type: Type): string {
    if (this.once(500)) return "k".repeat(this.of([0, 255, 256, 257]));
    return `${this.once(100) ? this.of(types) : type}:${this.below(this.keys)}`;
  }

  private number(): string {
    if (this.once(20)) return this.of(oddNumbers);
    return String(this.below(this.of([10, 100_000])) - this.of([0, 0, 50]));
  }

  private value(): string {
    if (this.once(5)) return this.number();
    if (this.once(300)) return "\xffmarked";
    const usual = this.once(2) ? this.valueBytes : this.below(this.valueBytes);
    const letter = String.fromCharCode(97 + this.below(26));
    return letter.repeat(this.once(60) ? this.of(oddLengths) : usual);
  }

  /** Every second key has numbers as its members. */
  private member(key: string): string {
    if (this.once(400)) return this.once(2) ? this.of(oddNumbers) : "m".repeat(this.of(oddLengths));
    const number = this.below(this.members);
    if (/[13579]$/.test(key)) return String(number - 3);
    return `member:${number}`.padEnd(number % Math.min(this.valueBytes, 60), "-");
  }

  private several(make: () => Words): Words {
    const count = this.once(6) ? this.of([2, 3, 7, 8, 15, 16]) : 1;
    return Array.from({ length: count }, make).flat();
  }

  private lifetime(): string {
    return this.once(10) ? this.number() : this.of(["1", "5", "100000"]);
  }

  private stringWrite(key: string): Words {
    const value = this.once(100) ? "v".repeat(this.of([9000, 32_768, 70_000])) : this.value();
    const expiry = (): Words => [this.of(["EX", "px"]), this.lifetime()];
    return this.of<() => Words>([
      () => ["set", key, value],
      () => ["set", key, value, ...expiry()],
      () => ["set", key, value, ...this.of([["NX"], ["nx", ...expiry()], [...expiry(), "NX"]])],
      () => ["set", key, value, ...this.of([["XX"], ["get"], ["EX"], ["keepttl"], ["nx", "nx"]])],
      () => ["setex", key, this.lifetime(), value],
      () => [this.of(["incr", "decr"]), key],
      () => ["incrby", key, this.number()],
    ])();
  }

  private addition(type: Type, key: string): Words {
    if (type === "string") return this.stringWrite(key);
    if (type === "hash" && this.once(5)) return ["hincrby", key, this.member(key), this.number()];
    if (type === "hash")
      return ["hset", key, ...this.several(() => [this.member(key), this.value()])];
    if (type === "list")
      return [this.of(["lpush", "rpush"]), key, ...this.several(() => [this.value()])];
    if (type === "set") return ["sadd", key, ...this.several(() => [this.member(key)])];
    if (type === "zset") return ["zadd", key, this.number(), this.member(key)];
    const field = (): Words => [this.once(10) ? this.value() : "name", this.value()];
    const trim = this.below(2) === 0 ? [] : ["maxlen", "~", `${this.below(200)}`];
    return ["xadd", key, ...trim, "*", ...this.several(field)];
  }

  private removal(type: Type, key: string): Words {
    if (type === "string") return ["del", key];
    if (type === "list") return [this.of(["lpop", "rpop"]), key];
    if (type === "stream") return ["xtrim", key, "MAXLEN", String(this.below(2000))];
    return [{ hash: "hdel", set: "srem", zset: "zrem" }[type], key, this.member(key)];
  }

  /** Commands that the addon does not know, and that depend on what it has done. */
  private other(key: string): Words {
    const member = this.member(key);
    return this.of<Words>([
      ["del", key],
      ["rename", key, this.key(this.of(types))],
      ["append", key, "1"],
      ["hpexpire", key, "2000", "FIELDS", "1", member],
      ["hmset", key, member, "1"],
      ["linsert", key, "BEFORE", "1", "2"],
      ["lset", key, "0", member],
      ["zincrby", key, "0.5", member],
      ["zpopmin", key, "3"],
      ["xadd", key, `${10_000 + this.below(1_000_000)}-${this.number()}`, "name", member],
      ["xgroup|create", key, "group", "0"],
      ["swapdb", "0", "1"],
      ["json.set", "document", "$", this.of(["12", `"${"v".repeat(70_000)}"`])],
      ["rename", "document", key],
    ]);
  }

  write(): Words {
    if (this.once(1500)) this.removals = this.of([0, 0.1, 0.5, 0.9]);
    const type = this.of(this.types);
    const key = this.key(type);
    if (this.once(150)) return this.other(key);
    if (this.once(this.keys === 1 ? 1500 : 30)) return ["expire", key, this.lifetime()];
    const words = this.next() < this.removals ? this.removal(type, key) : this.addition(type, key);
    if (!this.once(200)) return words;
    return this.once(2) ? [...words, this.value()] : words.slice(0, Math.max(2, words.length - 1));
  }

  /** A command that waits for a key which the writes use. */
  blocking(): Words {
    const [name, type] = this.of([
      ["blpop", "list"],
      ["bzpopmin", "zset"],
    ] as const);
    if (this.once(3)) return ["xread", "BLOCK", "0", "STREAMS", this.key("stream"), "$"];
    return [name, this.once(2) ? "elsewhere" : this.key(type), "0"];
  }

  read(): Words {
    const type = this.of(this.types);
    const key = this.key(type);
    const position = (): string => (this.once(8) ? this.number() : String(this.below(60) - 20));
    const scores = this.of([[], [], ["WITHSCORES"], ["rev"]]);
    const reads: Record<Type, readonly Words[]> = {
      string: [["get", key]],
      hash: [
        ["hget", key, this.member(key)],
        ["hgetall", key],
      ],
      list: [
        ["lrange", key, position(), position()],
        [this.of(["lpop", "rpop"]), key],
      ],
      set: [[this.of(["sismember", "sadd"]), key, this.member(key)]],
      zset: [
        ["zscore", key, this.member(key)],
        ["zrange", key, position(), position(), ...scores],
      ],
      stream: [["exists", key]],
    };
    return this.once(10) ? ["exists", key] : this.of(reads[type]);
  }
}
