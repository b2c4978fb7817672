/**
 * JSON documents, paths and their saved forms. Most are valid, so that they reach the commands, and
 * the others are mutated or extreme.
 * @module
 */
import { type Json, RandomJson } from "../../../src/state/json/testing/random.ts";
import type { Choices } from "../../differential/random.ts";
import type { Command } from "../steps.ts";
import { bigEndian, double, edge, longText, mutate, randomBytes, textOf } from "./values.ts";

const utf8 = (text: string): string => textOf(Buffer.from(text));
const typedArrayTags = [64, 69, 70, 71, 72, 77, 78, 79, 84, 85, 86, 65_536];

export class JsonInputs {
  private readonly c: Choices;
  private readonly random: RandomJson;

  constructor(choices: Choices) {
    this.c = choices;
    this.random = new RandomJson(() => choices.below(2 ** 30) / 2 ** 30);
  }

  key(): string {
    return `{t}j${this.c.below(3)}`;
  }

  text(): string {
    const { c } = this;
    const valid = utf8(JSON.stringify(this.random.value(), null, c.of([0, 0, 1])));
    if (!c.once(3)) return valid;
    const levels = c.of([60, 127, 128, 100_000]);
    const many = (item: (n: number) => string): string[] =>
      Array.from({ length: c.of([9, 300, 20_000]) }, (_, n) => item(n));
    return c.of([
      () => mutate(c, valid),
      () => mutate(c, valid),
      () => `[${edge(c)},${double(c)}]`,
      () => `{"a":"${longText(c)}"}`,
      () => `${"[".repeat(levels)}${"]".repeat(levels)}`,
      () => `${'{"a":'.repeat(levels)}1${"}".repeat(levels)}`,
      () => `[${many((n) => `${n}.5`)}]`,
      () => `{${many((n) => `"${n % 200}":${n}`)}}`,
      () => `"\\u${c.of(["d83d\\ude00", "d83d", "dc00", "0000", "12"])}"`,
    ])();
  }

  path(): string {
    const { c } = this;
    const valid = utf8(`${c.once(4) ? "" : "$"}${this.random.path().text}`);
    if (!c.once(4)) return valid;
    const times = c.of([3, 31, 33, 2000]);
    return c.of([
      () => mutate(c, valid),
      () => mutate(c, valid),
      () => `$${c.of(["..*", "[0,0]", ".a", "..[?(@..*)]"]).repeat(times)}`,
      () => `$${"[?(@".repeat(times)}${")]".repeat(times)}`,
      () => `$[${edge(c)}${c.of(["", ":", `::${edge(c)}`])}]`,
      () => `$[?(@>${double(c)})]`,
    ])();
  }

  /** A valid call. */
  command(): Command {
    return this.random.command(() => this.key()).map(utf8);
  }

  /** A document in CBOR, as Redis 8.8 saves it. */
  cbor(value: Json = this.random.value()): string {
    const { c } = this;
    const head = (type: number, argument: number): string =>
      String.fromCharCode((type << 5) | 26) + bigEndian(argument, 4);
    if (c.once(8)) return head(6, c.of(typedArrayTags)) + head(2, 16) + randomBytes(c, 16);
    if (typeof value === "number")
      return c.of([head(0, 7), head(1, 7), `\xf9${randomBytes(c, 2)}`]);
    if (typeof value === "string") return head(3, utf8(value).length) + utf8(value);
    if (typeof value === "boolean" || value === null) return c.of(["\xf4", "\xf5", "\xf6"]);
    const isArray = Array.isArray(value);
    const items = isArray ? value : Object.entries(value).flat();
    const count = isArray ? items.length : items.length / 2;
    return head(isArray ? 4 : 5, count) + items.map((item) => this.cbor(item)).join("");
  }
}
