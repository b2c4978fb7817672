/**
 * The position in a query or an expression, for their recursive-descent parsers.
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";

/** The values of PARAMS by name. */
export type Parameters = ReadonlyMap<string, string>;

/** Limits the recursion of the parsers, and of all code that walks their results. */
const depthMax = 256;
const quotedMax = 128;

/** Shortens a part of a request for an error message. */
export const quote = (text: string): string => text.slice(0, quotedMax);

/** Removes each backslash before punctuation or white space. Others are ordinary characters. */
export function unescapePunctuation(text: string): string {
  return text.replace(/\\([\t-\r -/:-@[-`{-~])/g, "$1");
}

/** The error for a feature of Redis that this server does not have. */
export function unsupported(feature: string): CommandError {
  return new CommandError(
    `ERR ${quote(feature)} is not supported by this server; docs/search.md lists the alternatives`,
  );
}

export class Scanner {
  readonly source: string;
  at = 0;
  private readonly parameters: Parameters;
  private depth = 0;

  constructor(source: string, parameters: Parameters) {
    this.source = source;
    this.parameters = parameters;
  }

  /** Skips white space. @returns the next character, or "" at the end. */
  peek(): string {
    while (this.source.charCodeAt(this.at) <= 0x20) this.at++;
    return this.source.charAt(this.at);
  }

  /** Skips white space, and consumes `token` if it comes next. */
  take(token: string): boolean {
    this.peek();
    return this.takeAdjacent(token);
  }

  takeAdjacent(token: string): boolean {
    const isNext = this.source.startsWith(token, this.at);
    if (isNext) this.at += token.length;
    return isNext;
  }

  /** @throws CommandError unless `token` comes next. */
  expect(token: string): void {
    if (!this.take(token)) throw this.error();
  }

  /**
   * Skips white space, and consumes a match if one comes next.
   * @param pattern - Must have the sticky flag.
   */
  match(pattern: RegExp): string | null {
    this.peek();
    return this.matchAdjacent(pattern);
  }

  matchAdjacent(pattern: RegExp): string | null {
    pattern.lastIndex = this.at;
    if (!pattern.test(this.source)) return null;
    const start = this.at;
    this.at = pattern.lastIndex;
    return this.source.slice(start, this.at);
  }

  /**
   * Consumes a string in single or double quotes.
   * @returns its contents with their escapes, or null if no such string comes next.
   */
  quoted(): string | null {
    const mark = this.peek();
    if (mark !== '"' && mark !== "'") return null;
    const { source } = this;
    const start = this.at + 1;
    let end = start;
    while (end < source.length && source[end] !== mark) end += source[end] === "\\" ? 2 : 1;
    if (end >= source.length) return null;
    this.at = end + 1;
    return source.slice(start, end);
  }

  /**
   * Consumes a `$name`.
   * @returns its value, or null if no parameter comes next.
   * @throws CommandError if PARAMS does not define it.
   */
  parameter(): string | null {
    const name = this.match(/\$\w+/y)?.slice(1);
    if (name === undefined) return null;
    const value = this.parameters.get(name);
    if (value === undefined) throw new CommandError(`No such parameter \`${quote(name)}\``);
    return value;
  }

  /** Runs a rule that may recurse. @throws CommandError if the nesting is too deep. */
  nested<Result>(rule: () => Result): Result {
    if (++this.depth > depthMax) throw this.error(`More than ${depthMax} levels of nesting`);
    const result = rule();
    this.depth--;
    return result;
  }

  /** An error at the current position, in Redis's format. */
  error(problem = "Syntax error", at = this.at): CommandError {
    const near = this.source.slice(at, at + 24) || this.source.slice(-24);
    return new CommandError(`${problem} at offset ${at} near ${near}`);
  }
}
