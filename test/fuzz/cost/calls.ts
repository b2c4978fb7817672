/**
 * Generates calls to a command from its grammar. A variant decides the options, the kinds of values
 * and the state of the data. Sizes are chosen separately, so one variant gives many calls.
 * @module
 */
import type { CommandSpec } from "../../../src/state/commands/command.ts";
import { type Argument, parseArguments } from "../../../src/state/commands/syntax.ts";
import { dumped, type Line, type Role, type State, shortNames, statesOf } from "./data.ts";

/** The choice at each place of the grammar. The default is 0: no option, and the first value. */
export type Variant = ReadonlyMap<string, number>;

export interface Sizes {
  /** How often a repeatable argument is given. */
  readonly repeats: number;
  /** The repeats name different elements. */
  readonly differ?: boolean;
  /** The argument that is long. Of a repeated argument, only the first one is. */
  readonly long?: { readonly role: string; readonly bytes: Buffer };
  /** Replaces every JSON path. */
  readonly path?: string;
  /** Added to each large number, to make the calls of different clients differ. */
  readonly client?: number;
}

export interface Call {
  readonly line: Line;
  readonly state: State;
  /** The number of choices at each place that the call has passed. */
  readonly places: ReadonlyMap<string, number>;
  /** The arguments that may be long: a `Role`, or the name of an argument that the data lacks. */
  readonly roles: ReadonlySet<string>;
  readonly hasRepeats: boolean;
}

const large = "1000000";

/** Values of arguments with a syntax of their own, by the name of the argument. */
const valuesByName: readonly (readonly [RegExp, readonly string[]])[] = [
  [/^(id|last-id|lastid|stream-id|max-deleted-id)$/, ["1-1", ">", "0", "9999-1"]],
  [/^(start|min)$/, ["0", "-", "-inf"]],
  [/^(stop|end|max)$/, ["-1", "+", "+inf"]],
  [/^(threshold|min-idle-time|offset|cursor|index|timeout)$/, ["0", "1", large]],
  [/^(longitude|latitude|bit|db|destination-db|index1|index2)$/, ["1", "0"]],
  [/^script$/, ["return {KEYS, ARGV}"]],
  [/^serialized-value$/, [dumped]],
  [/^path$/, ["$", "$..*", "$.*[*]", "$..*..*..*", "$..[?(@..*==$.value)]", ".value", "$.new"]],
  [/^json$/, ["1", '"text"', '{"value":{"a":[1.5]}}']],
  [/^number$/, ["1", "0.5"]],
  [/^error/, ["0.01", "1e-300"]],
  [/^encoding$/, ["u8"]],
  [/^timestamp$/, ["1", "999", large]],
  [/^(from-timestamp|align)$/, ["0", "500"]],
  [/^to-timestamp$/, ["+", "500"]],
  [/^aggregators$/, ["twa", "last,std.s,twa,countall"]],
  [/^bucket-timestamp$/, ["mid"]],
  [/^subcommand$/, ["getreg", "decode", "todense"]],
];

const otherRoles: Readonly<Record<string, Role>> = {
  field: "element",
  member: "element",
  member1: "element",
  item: "element",
  pivot: "element",
};

function valuesOf({ name, type }: Argument): readonly string[] | null {
  const named = valuesByName.find(([names]) => names.test(name));
  if (named !== undefined) return named[1];
  if (type === "unix-time") return [String(2 ** 36), "1"];
  if (type === "pattern") return ["*", "*1*2", "key*->element1"];
  return type === "integer" || type === "double" ? ["1", large, "0", `-${large}`] : null;
}

/** A long value of the same kind. */
function longJson(value: string, digits: Buffer): string {
  if (value.startsWith("{")) return `{"${digits.subarray(0, 1000)}":[${"1.5,".repeat(200_000)}1]}`;
  return value.startsWith('"') ? `"${digits}"` : `0.${digits}`;
}

class Builder {
  readonly line: (string | Buffer)[] = [];
  readonly places = new Map<string, number>();
  readonly roles = new Set<string>();
  hasRepeats = false;
  private readonly variant: Variant;
  private readonly sizes: Sizes;
  /** Number of the current repeat, from 0. */
  private repeat = 0;

  constructor(variant: Variant, sizes: Sizes) {
    this.variant = variant;
    this.sizes = sizes;
  }

  /** The later repeats of an argument follow the first one, unless the variant sets them apart. */
  choose<Item>(place: string, items: readonly Item[]): Item {
    const own = this.repeat === 0 ? [place] : [place, `${place} later`];
    let choice = 0;
    for (const name of own) {
      this.places.set(name, items.length);
      choice += this.variant.get(name) ?? 0;
    }
    return items[choice % items.length];
  }

  add(argument: Argument, path: string): void {
    const { name, type, token, flags, inner } = argument;
    const place = `${path}/${name}`;
    if (flags.includes("optional") && this.choose(`${place}?`, [true, false])) return;
    const isMultiple = flags.includes("multiple");
    this.hasRepeats ||= isMultiple;
    for (let n = 0; n < (isMultiple ? this.sizes.repeats : 1); n++) {
      if (isMultiple) this.repeat = n;
      if (token !== null && (n === 0 || flags.includes("multiple_token"))) this.line.push(token);
      if (type === "oneof") this.add(this.choose(place, inner), place);
      else if (type === "block") for (const part of inner) this.add(part, place);
      else if (type !== "pure-token") this.line.push(this.word(argument, place));
    }
    if (isMultiple) this.repeat = 0;
  }

  private word(argument: Argument, place: string): string | Buffer {
    const { name, type } = argument;
    if (/^num(keys|fields|ids)$/.test(name)) return String(this.sizes.repeats);
    const values = valuesOf(argument);
    if (values === null)
      return this.name(type === "key" ? "key" : (otherRoles[name] ?? name), place);
    // Both ends of a range have the same syntax.
    const isEnd = /^(start|stop|end|min|max)$/.test(name);
    const value = this.choose(isEnd ? "range" : place, values);
    if (name === "path" && this.sizes.path !== undefined) return this.sizes.path;
    if (name === "json" && this.isLong(name)) return longJson(value, this.longBytes);
    if (this.isLong(name)) return Buffer.concat([Buffer.from(value), this.longBytes]);
    if (value === large) return String(Number(large) + (this.sizes.client ?? 0));
    return value === "1-1" && this.sizes.differ ? `${this.repeat + 1}-1` : value;
  }

  private name(role: string, place: string): string | Buffer {
    if (role === "key" && this.choose(place, [false, true])) return "other";
    if (this.isLong(role)) return this.longBytes;
    if (role === "element" && this.sizes.differ) return `element${this.repeat + 1}`;
    return shortNames[role as Role] ?? role;
  }

  private isLong(role: string): boolean {
    this.roles.add(role);
    return role === this.sizes.long?.role && this.repeat === 0;
  }

  private get longBytes(): Buffer {
    return this.sizes.long?.bytes as Buffer;
  }
}

export function callOf(spec: CommandSpec, variant: Variant, sizes: Sizes): Call {
  const builder = new Builder(variant, sizes);
  const state = builder.choose("state", statesOf(spec.group));
  for (const argument of parseArguments(spec.arguments ?? "")) builder.add(argument, "");
  const { line, places, roles, hasRepeats } = builder;
  return { line: [spec.name, ...line], state, places, roles, hasRepeats };
}
