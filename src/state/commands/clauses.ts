/**
 * Reads a list of options from a table. The list consists of clauses in any order, and a clause is
 * a keyword in any case, followed by its operands. Clients see which of several errors is reported,
 * so their precedence is fixed: the leftmost invalid clause wins, and within it a conflict with an
 * earlier clause comes before a missing operand, which comes before an invalid one.
 * @module
 */
import { assert } from "../../base/assert.ts";
import type { CommandError } from "../keyspace/errors.ts";
import type { Args } from "./args.ts";
import { syntaxError } from "./errors.ts";

/** Creates the error for the keyword at index `at`. */
type Refusal = (args: Args, at: number) => CommandError;

export interface Clause<Options> {
  /** Clauses of the same group exclude each other. */
  readonly group?: string;
  /** Keywords outside the group that must not come earlier in the list. */
  readonly notAfter?: readonly string[];
  /** Allows the same keyword to appear again. */
  readonly repeats?: boolean;
  readonly hasOperand?: boolean;
  /** The error if an earlier clause excludes this one. */
  readonly conflict?: Refusal;
  /** The error if the list ends before the operand. */
  readonly incomplete?: Refusal;
  /** Records the clause. `at` is the index of its operand. @throws CommandError */
  readonly store: (options: Options, at: number, args: Args) => void;
  /** If the operand counts further words: the index after them, once `store` has checked it. */
  readonly end?: (options: Options) => number;
}

/** Clauses by their keywords, which are in lower case. */
export type Clauses<Options> = Readonly<Record<string, Clause<Options>>>;

/** Builds one clause for each of several similar keywords. */
export function clausesFor<Keyword extends string, Options>(
  keywords: readonly Keyword[],
  clauseOf: (keyword: Keyword) => Clause<Options>,
): Clauses<Options> {
  return Object.fromEntries(keywords.map((keyword) => [keyword, clauseOf(keyword)]));
}

/** A clause with its defaults filled in. Sets of clauses are bit masks. */
interface Rule<Options>
  extends Pick<Required<Clause<Options>>, "conflict" | "incomplete" | "store"> {
  readonly keyword: string;
  readonly bit: number;
  readonly excludedBy: number;
  readonly operands: number;
  readonly end: Clause<Options>["end"];
}

export class OptionReader<Options> {
  /** Indexed by the length of the keyword. */
  private readonly rules: Rule<Options>[][] = [];
  private readonly refusal: Refusal;

  /** @param refusal - The error for an unknown word, and the default for the errors of clauses. */
  constructor(clauses: Clauses<Options>, refusal: Refusal = syntaxError) {
    this.refusal = refusal;
    const entries = Object.entries(clauses);
    assert(entries.length <= 30);
    for (const [n, [keyword, clause]] of entries.entries()) {
      const { group, notAfter = [], conflict = refusal, incomplete = refusal, store, end } = clause;
      let excludedBy = 0;
      for (const [m, [word, other]] of entries.entries()) {
        const isRival = notAfter.includes(word) || (group !== undefined && group === other.group);
        if (m === n ? !clause.repeats : isRival) excludedBy |= 1 << m;
      }
      const operands = clause.hasOperand ? 1 : 0;
      const rule = { keyword, bit: 1 << n, excludedBy, operands, conflict, incomplete, store, end };
      this.rules[keyword.length] = [...(this.rules[keyword.length] ?? []), rule];
    }
  }

  /**
   * Stores the clauses from index `from` on in `options`. The reader itself allocates nothing.
   * @returns `options`. @throws CommandError
   */
  read(args: Args, from: number, options: Options): Options {
    let seen = 0;
    for (let at = from; at < args.count;) {
      const rule = this.ruleAt(args, at);
      if ((seen & rule.excludedBy) !== 0) throw rule.conflict(args, at);
      if (at + rule.operands >= args.count) throw rule.incomplete(args, at);
      seen |= rule.bit;
      rule.store(options, at + 1, args);
      at = rule.end === undefined ? at + 1 + rule.operands : rule.end(options);
    }
    return options;
  }

  private ruleAt(args: Args, at: number): Rule<Options> {
    const candidates = this.rules[args.length(at)];
    if (candidates !== undefined)
      for (let n = 0; n < candidates.length; n++)
        if (args.is(at, candidates[n].keyword)) return candidates[n];
    throw this.refusal(args, at);
  }
}
