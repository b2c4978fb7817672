/**
 * Reads the values in a query: numbers, field names, parameters and attributes.
 * @module
 */

import { type Budget, price } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { CompiledMemory } from "../schema/compiled-memory.ts";
import type { FieldType } from "../schema/definition.ts";
import { type Field, hasFlag, type Schema } from "../schema/schema.ts";
import type { Language } from "../text/languages.ts";
import { parseNumber, unsignedPattern } from "../text/numbers.ts";
import { type Parameters, quote, Scanner, unescapePunctuation } from "../text/scanner.ts";
import { removeEscapes, wordPattern } from "../text/tokenizer.ts";

/** The options of a command that affect how its query is parsed. */
export interface QueryOptions {
  /** From 1 to 4. Dialects 3 and 4 have the grammar of dialect 2. */
  readonly dialect: number;
  /** True if the command has no DIALECT. See `parseQuery`. */
  readonly isDialectImplied: boolean;
  readonly parameters: Parameters;
  readonly language: Language;
  /** VERBATIM: words do not match other words with the same stem. */
  readonly isVerbatim: boolean;
  /** NOSTOPWORDS: stop words are searched for like other words. */
  readonly keepsStopWords: boolean;
  /** INFIELDS: the only TEXT fields that are searched, or null for all. */
  readonly inFields: readonly string[] | null;
  /** Counts the clauses of the query, together with those of its FILTER options. */
  readonly memory: CompiledMemory;
}

export const wordToken = new RegExp(wordPattern, "y");
const numberToken = new RegExp(unsignedPattern, "iy");

/** The cost of parsing one byte of a query. */
const queryByteUnits = 40;
/** The heap memory of a clause or a term, without its text. */
const clauseBytes = 160;

export class QueryScanner extends Scanner {
  readonly schema: Schema;
  readonly options: QueryOptions;
  readonly budget: Budget;

  /** @throws OverBudget */
  constructor(source: string, schema: Schema, options: QueryOptions, budget: Budget) {
    super(source, options.parameters);
    budget.pay(source.length * queryByteUnits);
    this.schema = schema;
    this.options = options;
    this.budget = budget;
  }

  get isDialect1(): boolean {
    return this.options.dialect === 1;
  }

  /** Call before a clause or a term is created. @throws CommandError if there are too many. */
  countClause(extraBytes = 0): void {
    this.options.memory.add(clauseBytes + extraBytes);
  }

  /** A parameter may be long and may be used many times, so each use is charged. */
  override parameter(): string | null {
    const value = super.parameter();
    this.budget.pay((value?.length ?? 0) * price.textByte);
    this.options.memory.add(value?.length ?? 0);
    return value;
  }

  /** Consumes a parameter that stands for a word or a tag. It may have escapes, but needs none. */
  term(): string | null {
    const value = this.parameter();
    if (value === null || !value.includes("\\")) return value;
    this.budget.pay(value.length * queryByteUnits);
    return unescapePunctuation(value);
  }

  /** Call for syntax that Redis lacks in dialect 1. It selects dialect 2 if none was named. */
  preferDialect2(): void {
    if (this.isDialect1 && this.options.isDialectImplied) throw this.error();
  }

  /** Consumes a word or a parameter. @throws CommandError if neither comes next. */
  word(): string {
    const word = this.term() ?? removeEscapes(this.match(wordToken) ?? "");
    if (word === "") throw this.error();
    return word;
  }

  /** Consumes a number or a parameter that holds one, with an optional sign. */
  number(): number {
    const sign = this.match(/[+-]/y) === "-" ? -1 : 1;
    const { at } = this;
    const value = parseNumber(this.parameter() ?? this.match(numberToken) ?? "");
    if (Number.isNaN(value)) throw this.error("Syntax error: expected a number", at);
    return sign * value;
  }

  /**
   * Looks up a field that the query searches.
   * @param at - The position of its name, for errors.
   * @returns null if a condition on the field matches nothing, as with NOINDEX.
   * @throws CommandError if the field is unknown or has another type, except in dialect 1.
   */
  resolve(name: string, type: FieldType | null, at: number): Field | null {
    const field = this.schema.field(name);
    if (this.isDialect1 && field?.type !== type) return null;
    if (field === undefined)
      throw new CommandError(`Unknown field at offset ${at} near ${quote(name)}`);
    if (type !== null && field.type !== type)
      throw new CommandError(`Expected a ${type} field at offset ${at} near ${quote(name)}`);
    return type !== null && hasFlag(field, "NOINDEX") ? null : field;
  }

  /**
   * Consumes `=> { $name: value; … }`.
   * @returns the values by lower-case name. The map is empty if no attributes come next.
   */
  attributes(): Map<string, string> {
    const attributes = new Map<string, string>();
    if (this.match(/=>\s*\{/y) === null) return attributes;
    while (!this.take("}")) {
      const name = this.match(/\$\w{1,64}/y);
      if (name === null) throw this.error();
      this.expect(":");
      const value = this.parameter() ?? this.quoted() ?? this.match(/[^\s;}]+/y);
      if (value === null) throw this.error();
      this.countClause();
      attributes.set(name.slice(1).toLowerCase(), value);
      if (this.peek() !== "}") this.expect(";");
    }
    return attributes;
  }
}

/** Parses the value of an attribute or an option. @throws CommandError if it is out of range. */
export function numberIn(name: string, text: string, min: number, max = Number.MAX_VALUE): number {
  const value = parseNumber(text);
  if (!(value >= min && value <= max))
    throw new CommandError(`Invalid value (${quote(text)}) for \`${name}\``);
  return value;
}
