/**
 * Reads the arguments of a search command from left to right. Strings have one character per byte.
 * @module
 */
import { allFeatures, type Feature, type Features } from "../../../base/feature-level.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { Projection } from "../../search/aggregation/steps.ts";
import { searchLimits } from "../../search/schema/definition.ts";
import { defaultLanguage, type Language, languageNamed } from "../../search/text/languages.ts";
import { parseNumber } from "../../search/text/numbers.ts";
import { quote, unsupported } from "../../search/text/scanner.ts";
import type { Args } from "../args.ts";

/** Maximum length of a query, a parameter or any other argument. */
const argumentBytesMax = 2 << 20;
/** Maximum total length of the arguments that one command reads. */
const commandBytesMax = 32 << 20;
/** No keyword is longer than this. */
const keywordBytesMax = 32;
/** Bounds the time to parse repeated options. The largest schema needs less than a tenth of it. */
const keywordTestsMax = 500_000;

export class ArgumentReader {
  private readonly args: Args;
  private at = 0;
  private bytes = 0;
  private keywordTests = 0;
  /** The options so far that lower feature levels refuse, in the order of their first use. */
  private readonly newOptions = new Map<Feature, string>();
  private features: Features = allFeatures;

  constructor(args: Args) {
    this.args = args;
  }

  get hasMore(): boolean {
    return this.at < this.args.count;
  }

  /** The next argument in upper case, without consuming it. Empty at the end. */
  get keyword(): string {
    return this.hasMore ? this.args.beginning(this.at, keywordBytesMax).toUpperCase() : "";
  }

  /** Consumes the next argument if it is this upper-case keyword. */
  take(keyword: string): boolean {
    if (++this.keywordTests > keywordTestsMax)
      throw new CommandError("ERR the command has too many options");
    const isNext = this.hasMore && this.args.is(this.at, keyword.toLowerCase());
    if (isNext) this.at++;
    return isNext;
  }

  /** Consumes the next argument if it is one of these upper-case keywords. */
  takeOneOf<Keyword extends string>(keywords: readonly Keyword[]): Keyword | undefined {
    return keywords.find((keyword) => this.take(keyword));
  }

  /** @param option - Names the argument in errors, here and in the following methods. */
  text(option: string, bytesMax = argumentBytesMax): string {
    if (!this.hasMore) throw badArguments(option, "Expected an argument, but none provided");
    const length = this.args.length(this.at);
    if (length > bytesMax) throw badArguments(option, `Longer than ${bytesMax} bytes`);
    this.bytes += length;
    if (this.bytes > commandBytesMax) throw badArguments(option, "The command is too long");
    return this.args.text(this.at++);
  }

  name(option: string): string {
    return this.text(option, searchLimits.nameBytesMax);
  }

  number(option: string, min: number, max: number): number {
    const value = parseNumber(this.text(option));
    if (Number.isNaN(value)) throw badArguments(option, "Could not convert argument to a number");
    if (value < min || value > max)
      throw badArguments(option, "Value is outside acceptable bounds");
    return value;
  }

  integer(option: string, min = 0, max = 2 ** 63): number {
    const value = this.number(option, min, max);
    if (!Number.isInteger(value)) throw badArguments(option, "Expected an integer");
    return value;
  }

  /** Reads a count, and then that many arguments. */
  list(option: string, countMax: number, bytesMax: number = searchLimits.nameBytesMax): string[] {
    const length = this.integer(option, 0, countMax);
    if (length > this.args.count - this.at) throw badArguments(option, "Not enough arguments");
    return Array.from({ length }, () => this.text(option, bytesMax));
  }

  /** Reads the counted `name [AS alias]` list of RETURN and LOAD. A name may start with `@`. */
  projections(option: string): Projection[] {
    const words = this.list(option, 3 * searchLimits.fieldsMax);
    const projections: Projection[] = [];
    for (let at = 0; at < words.length; at++) {
      const name = words[at].replace(/^@/, "");
      const hasAlias = words[at + 1]?.toUpperCase() === "AS";
      if (hasAlias) at += 2;
      if (at === words.length) throw badArguments(option, "AS must be followed by a name");
      projections.push({ name, alias: hasAlias ? words[at] : name });
    }
    return projections;
  }

  /** Notes an option that is unsupported without a feature. See `checkFeatures`. */
  requireFeature(feature: Feature, option: string): void {
    if (!this.newOptions.has(feature)) this.newOptions.set(feature, option);
    this.checkFeatures(this.features);
  }

  /** Like `take`, for a keyword that needs a feature. It does not count towards any limit. */
  takeNew(keyword: string, feature: Feature): boolean {
    if (this.keyword !== keyword) return false;
    this.requireFeature(feature, keyword);
    this.at++;
    return true;
  }

  get requiresFeatures(): boolean {
    return this.newOptions.size > 0;
  }

  /**
   * Applies the feature level, which is known only when the command runs, to the options that have
   * been read and to those that follow. @throws CommandError
   */
  checkFeatures(features: Features): void {
    this.features = features;
    for (const [feature, option] of this.newOptions)
      if (!features.has(feature)) throw unsupported(option);
  }

  /** Reads the value of LANGUAGE. */
  language(): Language {
    const name = this.text("LANGUAGE");
    const language = languageNamed(name);
    if (language === undefined) throw unsupported(`LANGUAGE ${name}`);
    if (language !== defaultLanguage) this.requireFeature("search-languages", `LANGUAGE ${name}`);
    return language;
  }

  /**
   * The error for the next argument, which the command does not accept.
   * @param refused - Options that Redis has in this position.
   */
  unexpected(refused: readonly string[] = []): CommandError {
    if (refused.includes(this.keyword)) return unsupported(this.keyword);
    if (!this.hasMore) return new CommandError("ERR syntax error: the command is incomplete");
    const text = quote(this.args.beginning(this.at, argumentBytesMax));
    return new CommandError(`Unknown argument \`${text}\` at position ${this.at + 1}`);
  }
}

export function badArguments(option: string, problem: string): CommandError {
  return new CommandError(`Bad arguments for ${option}: ${problem}`);
}
