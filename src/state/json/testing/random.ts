/**
 * For tests: random documents, and random paths together with their meaning on plain JavaScript
 * values. The documents use only names and numbers for which `JSON.stringify` is canonical.
 * @module
 */
import { isDeepStrictEqual } from "node:util";

export type Json = null | boolean | number | string | Json[] | { [name: string]: Json };

/** The location of a value. The root is the only element of an array. */
export interface Place {
  readonly parent: Json[] | { [name: string]: Json };
  readonly key: string | number;
}

export const valueAt = ({ parent, key }: Place): Json => (parent as Record<string, Json>)[key];

interface RandomPath {
  /** Without the leading `$`. */
  readonly text: string;
  find(origin: Place, root: Place): Place[];
}

interface RandomTest {
  readonly text: string;
  passes(current: Place, root: Place): boolean;
}

const names = ["a", "b", "c", "é", 'q"\\', "x y", "}],"];
const strings = ["", "a", "b", "é€😀", '"', "\\", "a\nb\u0001", "]},:", '\\"'];
const operators = ["==", "!=", "<", "<=", ">", ">="];

const isContainer = (value: Json): value is Place["parent"] =>
  typeof value === "object" && value !== null;

function childrenOf(place: Place): Place[] {
  const parent = valueAt(place);
  if (!isContainer(parent)) return [];
  const keys = Array.isArray(parent) ? [...parent.keys()] : Object.keys(parent);
  return keys.map((key) => ({ parent, key }));
}

const elementsOf = (place: Place): Place[] =>
  Array.isArray(valueAt(place)) ? childrenOf(place) : [];
const descendants = (place: Place): Place[] => [place, ...childrenOf(place).flatMap(descendants)];
const inQuotes = (text: string): string => `"${text.replace(/["\\]/g, "\\$&")}"`;

function orderOf(left: Json, right: Json): number {
  if (typeof left !== typeof right) return Number.NaN;
  if (typeof left === "object") return isDeepStrictEqual(left, right) ? 0 : Number.NaN;
  if (typeof left !== "string") return Number(left) - Number(right);
  return Buffer.compare(Buffer.from(left), Buffer.from(right as string));
}

export class RandomJson {
  private readonly next: () => number;

  /** @param next - Uniform in [0, 1). */
  constructor(next: () => number) {
    this.next = next;
  }

  below(bound: number): number {
    return Math.floor(this.next() * bound);
  }

  of<Item>(items: readonly Item[]): Item {
    return items[this.below(items.length)];
  }

  private some<Item>(min: number, max: number, make: () => Item): Item[] {
    return Array.from({ length: min + this.below(max - min + 1) }, make);
  }

  scalar(): Json {
    return this.of([null, true, false, this.of(strings), this.below(5) - 1, this.below(3) + 0.5]);
  }

  value(depth = 3): Json {
    const kind = depth === 0 ? 0 : this.below(depth + 2);
    if (kind === 0) return this.scalar();
    if (kind % 2 === 1) return this.some(0, 4, () => this.value(depth - 1));
    return Object.fromEntries(this.some(0, 5, () => [this.of(names), this.value(depth - 1)]));
  }

  path(stepsMax = 3, filtersMax = 2): RandomPath {
    const steps = this.some(0, stepsMax, () => this.step(filtersMax));
    return {
      text: steps.map(({ text }) => text).join(""),
      find: (origin, root) =>
        steps.reduce((found, step) => found.flatMap((each) => step.find(each, root)), [origin]),
    };
  }

  private step(filtersMax: number): RandomPath {
    const name = this.of(names.slice(0, 4));
    const plain = this.of<() => RandomPath>([
      () => ({ text: `.${name}`, find: (at) => childrenOf(at).filter(({ key }) => key === name) }),
      () => ({ text: this.of([".*", "[*]"]), find: childrenOf }),
      () => this.picks(),
      () => this.slice(),
      () => (filtersMax === 0 ? this.picks() : this.filter(filtersMax - 1)),
    ])();
    if (this.below(4) > 0) return plain;
    return {
      text: `..${plain.text.replace(/^\./, "")}`,
      find: (origin, root) => descendants(origin).flatMap((each) => plain.find(each, root)),
    };
  }

  private picks(): RandomPath {
    const picks = this.some(1, 2, () => this.of([this.of(names), this.below(7) - 3]));
    const texts = picks.map((pick) => (typeof pick === "string" ? inQuotes(pick) : pick));
    const findOne = (origin: Place, pick: string | number): Place | undefined =>
      typeof pick === "string"
        ? childrenOf(origin).find(({ key }) => key === pick)
        : elementsOf(origin).at(Math.max(pick, -elementsOf(origin).length));
    return {
      text: `[${texts.join(this.of([",", " , "]))}]`,
      find: (origin) => picks.flatMap((pick) => findOne(origin, pick) ?? []),
    };
  }

  private slice(): RandomPath {
    const [from, to] = this.some(2, 2, () => this.of([undefined, this.below(9) - 4]));
    const by = 1 + this.below(2);
    return {
      text: `[${from ?? ""}:${to ?? ""}${by === 1 ? "" : `:${by}`}]`,
      find: (origin) =>
        elementsOf(origin)
          .slice(from, to)
          .filter((_, n) => n % by === 0),
    };
  }

  private filter(filtersMax: number): RandomPath {
    const groups = this.some(1, 2, () => this.some(1, 2, () => this.test(filtersMax)));
    const text = groups.map((all) => all.map((test) => test.text).join(" && ")).join("||");
    return {
      text: `[?(${text})]`,
      find: (origin, root) =>
        childrenOf(origin).filter((child) =>
          groups.some((all) => all.every((test) => test.passes(child, root))),
        ),
    };
  }

  private test(filtersMax: number): RandomTest {
    const left = this.operand(filtersMax);
    if (this.below(5) === 0)
      return { text: left.text, passes: (...places) => left.read(...places).length > 0 };
    const constant = this.scalar();
    const literal = typeof constant === "string" ? inQuotes(constant) : String(constant);
    const right = this.of([this.operand(filtersMax), { text: literal, read: () => [constant] }]);
    const n = this.below(operators.length);
    return {
      text: `${left.text}${operators[n]}${right.text}`,
      passes(...places) {
        const others = right.read(...places);
        const holds = left
          .read(...places)
          .filter((one) => n < 2 || one === null || typeof one !== "object")
          .flatMap((one) => others.map((other) => orderOf(one, other)))
          .some((by) => [by === 0, by === 0, by < 0, by <= 0, by > 0, by >= 0][n]);
        return operators[n] === "!=" ? !holds : holds;
      },
    };
  }

  private operand(filtersMax: number) {
    const path = this.path(1, filtersMax);
    const isFromRoot = this.below(5) === 0;
    return {
      text: `${isFromRoot ? "$" : "@"}${path.text}`,
      read: (current: Place, root: Place): Json[] =>
        path.find(isFromRoot ? root : current, root).map(valueAt),
    };
  }

  /** A call of any JSON command, usually a valid one. */
  command(key: () => string): string[] {
    const path = (): string => {
      const { text } = this.path(2);
      return this.below(4) === 0 ? text || "." : `$${text}`;
    };
    const json = (): string => JSON.stringify(this.value());
    const index = (): string => String(this.below(7) - 3);
    const on = (name: string, ...more: string[]) => [`json.${name}`, key(), path(), ...more];
    return this.of<() => string[]>([
      () => ["json.set", key(), "$", JSON.stringify(this.value(4))],
      () => ["json.mset", key(), "$", json(), key(), path(), json()],
      () => on("set", json(), ...this.of([[], [], ["nx"], ["xx"], ["fpha", "fp16"]])),
      () => on(this.of(["merge", "arrappend", "arrindex"]), json()),
      () => on(this.of(["del", "forget", "clear", "toggle", "arrpop"])),
      () => on(this.of(["numincrby", "nummultby", "numpowby"]), this.of([index(), "0.5", "1e9"])),
      () => on("strappend", JSON.stringify(this.of(strings))),
      () => this.of([on("arrinsert", index(), json()), on("arrtrim", index(), index())]),
      () => on(this.of(["type", "strlen", "arrlen", "objlen", "objkeys", "resp"])),
      () => on("get", ...this.of([[], [path()], ["indent", "\t", "newline", "\n"]])),
      () =>
        this.of([
          ["json.mget", key()],
          ["json.debug", "memory"],
        ]).concat(key(), path()),
    ])();
  }
}
