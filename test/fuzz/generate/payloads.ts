/**
 * Payloads of RESTORE and RDB files, in every encoding of Redis up to 7.0. Each part is built
 * correctly and then sometimes changed. Lengths around it and the checksum stay valid, so that the
 * change reaches the innermost decoder.
 * @module
 */

import { rdbFile } from "../../../src/import/testing/rdb.ts";
import { grownHead, newHead } from "../../../src/state/commands/bloom/head.ts";
import { bloomType } from "../../../src/state/commands/bloom/type.ts";
import { listpackOf } from "../../../src/state/commands/rdb/listpack.ts";
import { rdbType, sealParts } from "../../../src/state/commands/rdb/payload.ts";
import { encodeChunk, encodeHeader } from "../../../src/state/commands/rdb/series.ts";
import { encodeLong, encodeString } from "../../../src/state/commands/rdb/strings.ts";
import { aggregators } from "../../../src/state/commands/timeseries/bucket.ts";
import { Head } from "../../../src/state/commands/timeseries/head.ts";
import { Rule } from "../../../src/state/commands/timeseries/rule.ts";
import { withSample } from "../../../src/state/commands/timeseries/samples.ts";
import type { Choices } from "../../differential/random.ts";
import type { Command } from "../steps.ts";
import type { Commands } from "./commands.ts";
import type { Scripts } from "./lua.ts";
import {
  bigEndian,
  bytesOf,
  double,
  edge,
  integer,
  littleEndian,
  longText,
  mutate,
  randomBytes,
  textOf,
} from "./values.ts";

/** An encoded value, and the group of the commands that use it. */
type Value = readonly [group: string, type: number, bytes: string];

const byte = (value: number): string => String.fromCharCode(value);
const sealed = (bytes: string): string => textOf(sealParts([bytesOf(bytes)]));

export class Payloads {
  private readonly c: Choices;
  private readonly commands: Commands;
  private readonly scripts: Scripts;
  /** One in this many parts is mutated. */
  private rarity = 1;

  constructor(choices: Choices, commands: Commands, scripts: Scripts) {
    this.c = choices;
    this.commands = commands;
    this.scripts = scripts;
  }

  /** Restores a value, and then uses it. */
  restore(): Command[] {
    const { c, commands } = this;
    const [group, type, bytes] = this.value();
    if (c.once(15)) {
      const payload = sealed(this.changed(this.library()));
      return [["function", "restore", payload, c.of(["flush", "append", "replace"])]];
    }
    const key = commands.key(group);
    if (group === "bloom" && c.once(2)) {
      const load = ["bf.loadchunk", key, "1", this.changed(textOf(this.filterHead()))];
      return [["del", key], load, ...c.list(6, () => commands.on(key, group)), ["dump", key]];
    }
    const payload = sealed(this.changed(byte(type) + bytes));
    const uses = c.list(6, () => commands.on(key, c.once(6) ? "generic" : group));
    return [
      ["restore", key, c.once(8) ? integer(c) : "0", payload, "replace"],
      ...uses,
      ["dump", key],
    ];
  }

  /** An RDB file. */
  file(): string {
    const { c } = this;
    const row = (): string => {
      const [group, type, bytes] = this.value();
      const marker = c.of([
        ...c.list(6, () => () => ""),
        () => `\xfe${this.length(c.below(17))}`,
        () => `\xfc${littleEndian(edge(c), 8)}`,
        () => `\xfd${littleEndian(edge(c), 4)}`,
        () => `\xfb${this.length(1)}${this.length(0)}`,
        () => `\xfa${this.string("repl-stream-db")}${this.string(integer(c))}`,
        () => `\xf8${this.length(5)}\xf9\x03`,
        () => this.library(),
      ])();
      return this.changed(marker + byte(type) + this.string(this.commands.key(group)) + bytes);
    };
    const rows = c.list(1 + c.below(4), row).map(bytesOf);
    const file = textOf(rdbFile(rows, c.once(6) ? c.below(13) : 10));
    // A checksum of zero is not checked.
    return c.once(8) ? mutate(c, file.slice(0, -8)) + "\0".repeat(8) : file;
  }

  private library(): string {
    return `\xf5${this.string(this.scripts.library())}`;
  }

  private changed(bytes: string): string {
    return this.c.once(this.rarity) ? mutate(this.c, bytes) : bytes;
  }

  private number(value: number | bigint): bigint {
    const { c } = this;
    if (!c.once(this.rarity * 3)) return BigInt(value);
    return c.once(2) ? edge(c) : BigInt(value) + BigInt(c.of([1, -1]));
  }

  private length(value: number | bigint): string {
    return textOf(encodeLong(BigInt.asUintN(64, this.number(value))));
  }

  private string(text: string): string {
    return textOf(encodeString(bytesOf(text)));
  }

  private list(items: readonly string[], count = items.length): string {
    return this.length(count) + items.join("");
  }

  private element(n: number): string {
    const { c } = this;
    if (c.once(30)) return longText(c).slice(0, 20_000);
    return c.once(5) ? String(edge(c) + BigInt(n * 5)) : `m${n}`;
  }

  private listpack(texts: readonly string[]): string {
    return this.string(this.changed(textOf(listpackOf(texts.map(bytesOf)))));
  }

  private ziplist(texts: readonly string[]): string {
    let body = "";
    let last = "";
    for (const text of texts) {
      const before = last.length < 254 ? byte(last.length) : `\xfe${littleEndian(last.length, 4)}`;
      const isSmall = /^-?[1-9]\d{0,17}$/.test(text);
      const head = text.length < 64 ? byte(text.length) : `\x80${bigEndian(text.length, 4)}`;
      last = before + (isSmall ? `\xe0${littleEndian(BigInt(text), 8)}` : head + text);
      body += last;
    }
    const sizes = [body.length + 11, body.length + 10 - last.length];
    const header = sizes.map((size) => littleEndian(this.number(size), 4)).join("");
    return this.string(this.changed(`${header}${littleEndian(texts.length, 2)}${body}\xff`));
  }

  private zipmap(texts: readonly string[]): string {
    const size = ({ length }: string): string =>
      length < 254 ? byte(length) : `\xfe${littleEndian(length, 4)}`;
    const body = texts.map((text, n) => size(text) + (n % 2 === 1 ? "\0" : "") + text).join("");
    return this.string(this.changed(`${byte(Math.min(254, texts.length / 2))}${body}\xff`));
  }

  private intset(count: number): string {
    const width = this.c.of([2, 4, 8]);
    const header = littleEndian(this.number(width), 4) + littleEndian(this.number(count), 4);
    const body = Array.from({ length: count }, (_, n) => littleEndian(n * 7 - 20, width)).join("");
    return this.string(this.changed(header + body));
  }

  private value(): Value {
    const { c } = this;
    this.rarity = c.of([2, 6, 20, 200]);
    const count = c.of([0, 1, 1, 2, 2, 5, 5, 5, 130, 600]);
    const names = Array.from({ length: count }, (_, n) => this.element(n));
    const paired = (value: () => string): string[] => names.flatMap((name) => [name, value()]);
    const pairs = (): string[] => paired(() => this.element(0));
    const score = (): string => (c.once(count * 2) ? double(c).slice(0, 200) : integer(c));
    const strings = (texts: string[]): string =>
      this.list(
        texts.map((text) => this.string(text)),
        count,
      );
    const scored = (bytes: () => string): string =>
      this.list(names.map((name) => this.string(name) + bytes()));
    const sized = (text: string): string => byte(text.length) + text;
    const node = (): string => `${this.length(2)}${this.listpack(names)}`;
    return c.of<() => Value>([
      () => ["string", rdbType.string, this.changed(this.string(this.element(0)))],
      () => ["hyperloglog", rdbType.string, this.string(this.changed(this.counter()))],
      () => ["hyperloglog", rdbType.string, this.string(this.changed(this.counter()))],
      () => ["list", rdbType.list, strings(names)],
      () => ["list", rdbType.listZiplist, this.ziplist(names)],
      () => ["list", rdbType.listZiplists, this.list([this.ziplist(names), this.ziplist(["1"])])],
      () => ["list", rdbType.listNodes, this.list([node(), `\x01${this.string("x")}`, node()])],
      () => ["set", rdbType.set, strings(names)],
      () => ["set", rdbType.setIntset, this.intset(count)],
      () => ["hash", rdbType.hash, strings(pairs())],
      () => ["hash", rdbType.hashZipmap, this.zipmap(pairs())],
      () => ["hash", rdbType.hashZiplist, this.ziplist(pairs())],
      () => ["hash", rdbType.hashListpack, this.listpack(pairs())],
      () => ["geo", rdbType.zset, scored(() => randomBytes(c, 8))],
      () => ["sorted-set", rdbType.zsetText, scored(() => sized(score()))],
      () => ["sorted-set", rdbType.zsetZiplist, this.ziplist(paired(score))],
      () => ["geo", rdbType.zsetListpack, this.listpack(paired(score))],
      () => ["json", rdbType.module, this.document(3, this.commands.json.text())],
      () => ["json", rdbType.module, this.document(4, this.commands.json.cbor())],
      () => ["bloom", rdbType.module, this.filter()],
      () => ["timeseries", rdbType.module, this.series()],
      () => ["stream", rdbType.oldStream, this.stream(false)],
      ...c.list(4, () => (): Value => ["stream", rdbType.stream, this.stream(true)]),
    ])();
  }

  /** A value of the module type "ReJSON-RL". */
  private document(version: number, data: string): string {
    const id = this.length(0x45e2_5238_df91_2c00n + BigInt(version));
    return `${id}\x05${this.string(this.changed(data))}\0`;
  }

  /** The head of a Bloom filter with up to three layers. */
  private filterHead(): Buffer {
    const { c } = this;
    const options = { errorRate: 0.01, capacity: c.of([1, 50, 2000]), expansion: c.of([1, 2]) };
    let head = newHead({ ...options, isScaling: !c.once(4) }) as Buffer;
    for (let left = c.below(3); left > 0; left--) head = grownHead(head) ?? head;
    return head;
  }

  /** A value of the module type "MBbloom--". */
  private filter(): string {
    const items = bloomType.itemsOf(this.filterHead()).map((item) => {
      if (typeof item === "bigint") return `\x02${this.length(item)}`;
      if (typeof item === "object")
        return `\x05${this.string(this.changed("".padEnd(item.bytes, randomBytes(this.c, 3))))}`;
      return `\x04${this.changed(textOf(Buffer.from(Float64Array.of(item).buffer)))}`;
    });
    return `${this.length(0x3016_e5a2_89be_f804n)}${items.join("")}\0`;
  }

  /**
   * A value of the module type "TSDB-TYPE", whose rules may form a cycle with other such values.
   */
  private series(): string {
    const { c } = this;
    const name = (): Buffer => Buffer.from(`t${c.below(4)}`);
    const head = new Head();
    head.isUncompressed = c.once(2);
    head.retention = c.of([0, 0, 50]);
    head.source = c.once(2) ? name() : null;
    head.labels = c.list(c.below(2), () => [Buffer.from("a"), Buffer.from("m1")] as const);
    head.rules = c.list(c.below(3), () => {
      const rule = new Rule(name(), c.of(aggregators), { duration: 1 + c.below(40), alignment: 3 });
      rule.advance(null, c.below(300), 1, () => {});
      rule.include({ time: Math.max(0, Number(rule.bucket.start)), value: 1 });
      return rule;
    });
    let samples: Buffer = Buffer.alloc(0);
    for (let left = c.of([0, 3, 100]); left > 0; left--)
      samples = withSample(samples, c.below(300), c.below(9) / 7);
    const header = encodeHeader(name(), head, { chunks: 1, count: 0, newest: null });
    return `${textOf(header)}${this.changed(textOf(encodeChunk(samples, head)))}\0`;
  }

  /** A HyperLogLog: dense, or sparse with runs that add up to its 16,384 registers. */
  private counter(): string {
    const { c } = this;
    const cached = c.once(2) ? littleEndian(edge(c), 8) : littleEndian(-1, 8);
    if (c.once(3)) return `HYLL\0\0\0\0${cached}${"".padEnd(12_288, randomBytes(c, 3))}`;
    const zeros = (count: number): string =>
      bigEndian(0x4000 | Number(this.number(count - 1) & 0x3fffn), 2);
    const runs = `${zeros(100)}${byte(0x80 | (c.below(32) << 2))}${zeros(16_283)}`;
    return `HYLL\x01\0\0\0${cached}${runs.repeat(c.once(10) ? 140_000 : 1)}`;
  }

  /** @param isNew - With the counters of Redis 7.0. */
  private stream(isNew: boolean): string {
    const { c } = this;
    const first = c.of([1n, 1n, 1000n, 2n ** 53n, 2n ** 64n - 400n]);
    const nodes = c.below(4);
    const each = c.of([1, 2, 5, 99]);
    const rawId = (ms: bigint): string => bigEndian(this.number(ms), 8) + bigEndian(0, 8);
    const id = (ms: bigint): string => this.length(ms) + this.length(0);
    const counter = (value: number): string => (isNew ? this.length(value) : "");
    const time = (): string => littleEndian(c.once(2) ? edge(c) : 1000, 8);
    const packs = Array.from({ length: nodes }, (_, n) => {
      return this.string(rawId(first + BigInt(n * 100))) + this.streamNode(each);
    });
    const last = first + BigInt(Math.max(0, nodes - 1) * 100 + each - 1);
    const group = (name: string): string => {
      const ids = c.list(c.below(3), () => "").map((_, n) => rawId(first + BigInt(n)));
      const pending = this.list(ids.map((one) => one + time() + this.length(1)));
      const consumers = [this.string("c") + time() + this.list(ids), `\x01d${time()}\0`];
      return this.string(name) + id(last) + counter(c.below(9)) + pending + this.list(consumers);
    };
    const more = isNew ? id(first) + id(c.of([0n, first, last])) + counter(nodes * each) : "";
    const groups = this.list(["g", "g1"].slice(c.below(3)).map(group));
    return this.list(packs) + this.length(nodes * each) + id(last) + more + groups;
  }

  private streamNode(live: number): string {
    const { c } = this;
    const texts = (...values: number[]): string[] =>
      values.map((value) => String(c.once(live) ? this.number(value) : value));
    const entry = (n: number): string[] =>
      c.once(3)
        ? [...texts(0, n, 0, 1), this.element(n), this.element(n), ...texts(6)]
        : [...texts(2, n, 0), this.element(n), ...texts(4)];
    const entries = Array.from({ length: live }, (_, n) => entry(n)).flat();
    const deleted = c.once(3) ? [...texts(3, live, 0), "x", ...texts(4)] : [];
    const head = [...texts(live, deleted.length > 0 ? 1 : 0, 1), this.element(0), ...texts(0)];
    return this.listpack([...head, ...entries, ...deleted]);
  }
}
