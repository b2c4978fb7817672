/**
 * Compiles paths in Redis's dialect of JSONPath, which is older than RFC 9535 and differs from it:
 * https://redis.io/docs/latest/develop/data-types/json/path/. A legacy path is one that does not
 * begin with `$.` or `$[`. It has the same grammar, but commands reply with a single result.
 * @module
 */

import { isUtf8 } from "node:buffer";
import type { Features } from "../../base/feature-level.ts";
import { makeRoom } from "../../base/garbage.ts";
import { CommandError } from "../keyspace/errors.ts";
import { filterDepthMax, pathBytesMax, rootDepthMax } from "./limits.ts";
import { doubleText, quoted } from "./values.ts";

export type Step =
  /** Members by their quoted canonical names, and elements by their indexes. */
  | {
      readonly kind: "pick";
      readonly picks: readonly (Buffer | number)[];
      /** If true, a negative index before the start means the first element. */
      readonly clamps?: true;
    }
  | { readonly kind: "slice"; readonly from: number; readonly to: number; readonly by: number }
  | { readonly kind: "all" }
  /** The value itself, and all values inside it. */
  | { readonly kind: "descend" }
  | { readonly kind: "filter"; readonly test: Test };

export interface PathOperand {
  readonly kind: "current" | "root";
  readonly steps: readonly Step[];
  /** False at feature level 1, where several matches count as none. */
  readonly allowsSeveral: boolean;
}

export type Operand = { readonly kind: "constant"; readonly text: Buffer } | PathOperand;

export type Operator = "==" | "!=" | "<" | "<=" | ">" | ">=";

export type Test =
  | { readonly kind: "and" | "or"; readonly tests: readonly Test[] }
  | { readonly kind: "exists"; readonly operand: Operand }
  | Comparison;

export interface Comparison {
  readonly kind: Operator;
  readonly left: Operand;
  readonly right: Operand;
  /** True if it never holds for arrays and objects. */
  readonly needsScalars: boolean;
}

export interface JsonPath {
  /** The path with a leading `$`, one character per byte. Error replies show it. */
  readonly text: string;
  readonly isLegacy: boolean;
  /** True if each step is one name or one index, so that the path has at most one match. */
  readonly isSingle: boolean;
  /** Empty for the root. */
  readonly steps: readonly Step[];
}

const compiledBytesPerByte = 128;

const root: JsonPath = { text: "$", isLegacy: false, isSingle: true, steps: [] };
const legacyRoot: JsonPath = { ...root, isLegacy: true };

/**
 * Takes linear time. A path that is kept must be compiled again when the feature level changes.
 * @throws CommandError for an invalid path.
 */
export function compilePath(bytes: Buffer, features: Features): JsonPath {
  if (bytes.length > pathBytesMax)
    throw new CommandError(`ERR a JSON path can have at most ${pathBytesMax} bytes`);
  const given = bytes.toString("latin1");
  if (given === "$") return root;
  if (given === ".") return legacyRoot;
  if (!isUtf8(bytes)) throw new CommandError("ERR Couldn't parse as UTF-8 string");
  const isLegacy = !given.startsWith("$.") && !given.startsWith("$[");
  const prefix = given.startsWith(".") ? "$" : "$.";
  const text = isLegacy ? prefix + given : given;
  makeRoom(text.length * compiledBytesPerByte);
  const steps = new PathParser(text, features).path();
  const isSingle = steps.every((step) => step.kind === "pick" && step.picks.length === 1);
  return { text, isLegacy, isSingle, steps };
}

const tokens = {
  /** Bytes above 127 belong to letters outside of ASCII. */
  name: /[\w`+#%$^/:~\x80-\xff-]+/y,
  string: /"(?:[^"\\]|\\["'\\])*"|'(?:[^'\\]|\\["'\\])*'/y,
  index: /-?\d+/y,
  stride: /0*[1-9]\d*/y,
  number: /-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/y,
  word: /true|false|null/y,
  operator: /[=!<>]=|[<>]/y,
};

const unsupportedMatch =
  "ERR the operator =~ is not supported in JSON paths. Nothing was changed. " +
  "Compare with ==, < or >, or filter the values in the client.";

class PathParser {
  private readonly text: string;
  private readonly allowsSeveral: boolean;
  private readonly features: Features;
  private at = 1;
  private depth = 0;
  private rootDepth = 0;

  /** @param text - Begins with `$`. */
  constructor(text: string, features: Features) {
    this.text = text;
    this.allowsSeveral = features.has("json-condition-any-match");
    this.features = features;
  }

  path(): Step[] {
    const steps = this.steps();
    if (this.at < this.text.length) this.fail("'.', '[' or the end of the path");
    return steps;
  }

  private fail(expected: string): never {
    const position = this.at + 1;
    throw new CommandError(
      `ERR Error occurred on position ${position} of the JSON path, expected ${expected}`,
    );
  }

  private skipSpaces(): void {
    while (this.text[this.at] === " ") this.at++;
  }

  /** Consumes `word` if it comes next. */
  private takes(word: string): boolean {
    this.skipSpaces();
    if (!this.text.startsWith(word, this.at)) return false;
    this.at += word.length;
    return true;
  }

  private expect(word: string): void {
    if (!this.takes(word)) this.fail(`'${word}'`);
  }

  /** Consumes a token if it comes next. */
  private token(pattern: RegExp): string | null {
    this.skipSpaces();
    const start = this.at;
    pattern.lastIndex = start;
    if (!pattern.test(this.text)) return null;
    this.at = pattern.lastIndex;
    return this.text.slice(start, this.at);
  }

  private integer(pattern = tokens.index): number | null {
    const digits = this.token(pattern);
    // Adding zero turns -0 into 0.
    return digits === null ? null : Number(digits) + 0;
  }

  /** The canonical text of a string in single or double quotes. */
  private string(): Buffer | null {
    const token = this.token(tokens.string);
    return token === null ? null : nameText(token.slice(1, -1).replace(/\\(.)/g, "$1"));
  }

  private steps(): Step[] {
    const steps: Step[] = [];
    for (;;) {
      const isDeep = this.takes("..");
      const hasDot = isDeep || this.takes(".");
      if (isDeep) steps.push({ kind: "descend" });
      if (this.takes("[")) {
        steps.push(this.bracketed());
        this.expect("]");
      } else if (!hasDot) return steps;
      else if (this.takes("*")) steps.push({ kind: "all" });
      else {
        const name = this.token(tokens.name) ?? this.fail("a name, '*' or '['");
        steps.push({ kind: "pick", picks: [nameText(name)] });
      }
    }
  }

  private bracketed(): Step {
    if (this.takes("*")) return { kind: "all" };
    if (this.takes("?")) return { kind: "filter", test: this.nested() };
    const { at } = this;
    const from = this.integer() ?? 0;
    if (this.takes(":")) {
      const to = this.integer() ?? Number.POSITIVE_INFINITY;
      const by = this.takes(":") ? (this.integer(tokens.stride) ?? 1) : 1;
      return { kind: "slice", from, to, by };
    }
    this.at = at;
    const picks: (Buffer | number)[] = [];
    do picks.push(this.string() ?? this.integer() ?? this.fail("a quoted name or an index"));
    while (this.takes(","));
    const isFromEnd = picks.some((pick) => typeof pick === "number" && pick < 0);
    const clamps = isFromEnd && this.features.has("json-index-clamped");
    return clamps ? { kind: "pick", picks, clamps } : { kind: "pick", picks };
  }

  /** A whole condition. `&&` binds more tightly than `||`. */
  private nested(): Test {
    if (++this.depth > filterDepthMax) this.fail(`at most ${filterDepthMax} nested conditions`);
    const test = this.joined("or", "||", () => this.joined("and", "&&", () => this.comparison()));
    this.depth--;
    return test;
  }

  private joined(kind: "and" | "or", word: string, part: () => Test): Test {
    const tests = [part()];
    while (this.takes(word)) tests.push(part());
    return tests.length === 1 ? tests[0] : { kind, tests };
  }

  private comparison(): Test {
    if (this.takes("(")) {
      const test = this.nested();
      this.expect(")");
      return test;
    }
    const left = this.operand();
    if (this.takes("=~")) throw new CommandError(unsupportedMatch);
    const kind = this.token(tokens.operator) as Operator | null;
    if (kind === null) return { kind: "exists", operand: left };
    const needsScalars =
      this.features.has("json-containers-unordered") && kind !== "==" && kind !== "!=";
    return { kind, left, right: this.operand(), needsScalars };
  }

  private operand(): Operand {
    if (this.takes("@"))
      return { kind: "current", steps: this.steps(), allowsSeveral: this.allowsSeveral };
    if (this.takes("$")) return this.rootOperand();
    const text = this.string() ?? Buffer.from(this.token(tokens.word) ?? this.number());
    return { kind: "constant", text };
  }

  private rootOperand(): Operand {
    if (++this.rootDepth > rootDepthMax) this.fail(`at most ${rootDepthMax} nested '$' operands`);
    const steps = this.steps();
    this.rootDepth--;
    return { kind: "root", steps, allowsSeveral: this.allowsSeveral };
  }

  private number(): string {
    const token = this.token(tokens.number) ?? this.fail("'@', '$' or a constant");
    if (/^-?\d{1,20}$/.test(token)) return String(BigInt(token));
    const value = Number(token);
    return Number.isFinite(value) ? doubleText(value) : this.fail("a finite number");
  }
}

const nameText = (name: string): Buffer => quoted(Buffer.from(name, "latin1"));
