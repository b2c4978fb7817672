/**
 * Parses the query language of FT.SEARCH and FT.AGGREGATE. In dialects 2 to 4:
 *
 *     query        = union [ "=>[" KNN clause "]" ]
 *     union        = intersection { "|" intersection }
 *     intersection = unary { unary }
 *     unary        = ( "-" | "~" | "@field:" ) unary  |  primary [ "=>{" attributes "}" ]
 *     primary      = "(" union ")" | "*" | text, tag, range or vector clause | ismissing(@field)
 *
 * Dialect 1 differs in precedence. Adjacent words form one operand, `|` binds more tightly than an
 * intersection, and `-` and `~` apply to the rest of the intersection. As in Redis, punctuation
 * without a meaning only separates words.
 * https://redis.io/docs/latest/develop/ai/search-and-query/advanced-concepts/query_syntax/
 * @module
 */
import { type Budget, OverBudget } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { type Field, hasFlag, type Schema } from "../schema/schema.ts";
import { quote, unsupported } from "../text/scanner.ts";
import { numberIn, type QueryOptions, QueryScanner } from "./query-scanner.ts";
import { parseComparison, parseRange } from "./range-clauses.ts";
import { combine, type Proximity, type Query, type QueryNode } from "./syntax-tree.ts";
import { parseNumeral, parseTags, parseText } from "./text-clauses.ts";
import { parseKnn, parseVectorRange } from "./vector-clauses.ts";

/** Null stands for a clause that has only stop words. */
type Clause = QueryNode | null;
type Fields = readonly Field[];

/** Characters that separate words. A hyphen before a digit, as in `covid-19`, is not a negation. */
const separators = /(?:[\0- \x7f!#&+,./<>?^`]|=(?!>)|\$(?!\w)|(?<=\w)-(?=\d))+/y;
/** In dialect 2, a single quote starts a phrase unless it is an apostrophe. */
const apostrophe = /(?<=[\w\x80-\xff])'(?=[\w\x80-\xff])/y;
const startsWord = /[\w\x80-\xff\\]/;
const weightMax = 1e12;

class QueryParser {
  private readonly scanner: QueryScanner;

  constructor(scanner: QueryScanner) {
    this.scanner = scanner;
  }

  query(): Query {
    const { scanner } = this;
    const isEmpty = this.next() === "";
    const filter = isEmpty ? null : this.expression(this.searchable(scanner.schema.textFields));
    const knn = scanner.match(/=>\s*\[/y) === null ? null : parseKnn(scanner);
    if (this.next() !== "") throw scanner.error();
    return { filter: filter ?? { kind: "none" }, knn };
  }

  private searchable(fields: Fields): Fields {
    const { options, budget } = this.scanner;
    const { inFields } = options;
    budget.pay(fields.length * (inFields?.length ?? 0));
    return inFields === null ? fields : fields.filter(({ name }) => inFields.includes(name));
  }

  /** Skips separators. @returns the next character, or "" at the end. */
  private next(): string {
    const { scanner } = this;
    do scanner.matchAdjacent(separators);
    while (scanner.matchAdjacent(scanner.isDialect1 ? /'+/y : apostrophe) !== null);
    return scanner.source.charAt(scanner.at);
  }

  private expression(fields: Fields): Clause {
    if (this.scanner.isDialect1) return this.intersection(fields, "");
    return this.union(() => this.intersection(fields, ""));
  }

  private union(operand: () => Clause): Clause {
    const clauses = [operand()];
    while (this.next() === "|" && this.scanner.take("|")) clauses.push(operand());
    return combine("or", clauses);
  }

  /** @param stops - Further characters that end the intersection. */
  private intersection(fields: Fields, stops: string): Clause {
    const unary = (): Clause => this.unary(fields);
    const ends = `|)=${stops}`;
    const clauses: Clause[] = [];
    do clauses.push(this.scanner.isDialect1 ? this.union(unary) : unary());
    while (!ends.includes(this.next()));
    return combine("and", clauses);
  }

  private unary(fields: Fields): Clause {
    const { scanner } = this;
    const sign = this.next();
    scanner.countClause();
    return scanner.nested(() => {
      const number = sign === "-" ? parseNumeral(scanner, fields) : null;
      if (number !== null) return this.withAttributes(number);
      if (sign !== "-" && sign !== "~") return this.withAttributes(this.primary(fields));
      scanner.take(sign);
      const stops = sign === "-" ? '-~"' : "~";
      const child = scanner.isDialect1 ? this.intersection(fields, stops) : this.unary(fields);
      return child && { kind: sign === "-" ? "not" : "optional", child };
    });
  }

  private primary(fields: Fields): Clause {
    const { scanner } = this;
    if (scanner.take("(")) {
      const inner = this.expression(fields);
      scanner.expect(")");
      return inner;
    }
    if (scanner.peek() === "@") return this.fieldClause();
    if (scanner.match(/\*(?![\w\x80-\xff\\$"'])/y) !== null) return { kind: "all" };
    if (!scanner.isDialect1 && scanner.match(/ismissing\s*\(/iy) !== null) return this.missing();
    const words = [parseText(scanner, fields)];
    while (scanner.isDialect1 && startsWord.test(this.next()))
      words.push(parseText(scanner, fields));
    return combine("and", words);
  }

  private fieldClause(): Clause {
    const { scanner } = this;
    const { at } = scanner;
    scanner.expect("@");
    const names = [scanner.word()];
    while (scanner.take("|")) {
      scanner.countClause();
      names.push(scanner.word());
    }
    const [name] = names;
    const operator = names.length === 1 ? scanner.match(/[=!]=|[<>]=?/y) : null;
    if (operator !== null)
      return parseComparison(scanner, scanner.resolve(name, "NUMERIC", at), operator);
    scanner.expect(":");
    if (names.length === 1 && scanner.take("{"))
      return parseTags(scanner, scanner.resolve(name, "TAG", at));
    if (names.length === 1 && scanner.take("[")) return this.bracketClause(name, at);
    const distinct = new Set(names.flatMap((each) => scanner.resolve(each, "TEXT", at) ?? []));
    const fields = this.searchable([...distinct]);
    const unary = (): Clause => this.unary(fields);
    return scanner.isDialect1 ? this.unionInField(unary) : unary();
  }

  /** In dialect 1, a field name covers all alternatives up to the next field name. */
  private unionInField(operand: () => Clause): Clause {
    const clauses = [operand()];
    while (this.scanner.match(/\|(?!\s*@)/y) !== null) clauses.push(operand());
    return combine("or", clauses);
  }

  private bracketClause(name: string, at: number): QueryNode {
    const { scanner } = this;
    if (scanner.match(/vector_range\b/iy) !== null) return parseVectorRange(scanner, name, at);
    if (scanner.match(/(within|contains|intersects|disjoint)\b/iy) !== null)
      throw unsupported("GEOSHAPE");
    return parseRange(scanner, name, at);
  }

  private missing(): QueryNode {
    const { scanner } = this;
    const { at } = scanner;
    scanner.expect("@");
    const field = scanner.resolve(scanner.word(), null, at) as Field;
    scanner.expect(")");
    if (!hasFlag(field, "INDEXMISSING"))
      throw new CommandError(
        `'ismissing' requires field '${quote(field.name)}' to be defined with 'INDEXMISSING'`,
      );
    return { kind: "missing", field };
  }

  private withAttributes(clause: Clause): Clause {
    let weight: number | null = null;
    let proximity: Proximity | null = null;
    for (const [name, value] of this.scanner.attributes()) {
      const before: Proximity = proximity ?? { slop: Infinity };
      if (name === "weight") weight = numberIn(name, value, 0, weightMax);
      else if (name === "slop") proximity = { ...before, slop: slopOf(numberIn(name, value, -1)) };
      else if (name === "inorder") proximity = { ...before, isOrdered: isEnabled(name, value) };
      else if (name !== "phonetic" || isEnabled(name, value))
        throw unsupported(`The attribute $${name} in this position`);
    }
    const child = proximity !== null && clause?.kind === "and" ? { ...clause, proximity } : clause;
    if (weight === null || child === null) return child;
    // A second weight for the same clause replaces the first.
    return { kind: "weighted", child: child.kind === "weighted" ? child.child : child, weight };
  }
}

/** A slop of -1 allows any distance. */
export const slopOf = (value: number): number => (value < 0 ? Infinity : value);

function isEnabled(name: string, value: string): boolean {
  if (!/^(true|false|0|1)$/i.test(value))
    throw new CommandError(`Invalid value (${quote(value)}) for \`${name}\``);
  return /^(true|1)$/i.test(value);
}

/**
 * Without DIALECT, a query that is invalid in dialect 1 is read in dialect 2, the only one that
 * Valkey has.
 * @throws CommandError if the query is invalid for this schema, or if the budget is spent.
 */
export function parseQuery(
  source: string,
  schema: Schema,
  options: QueryOptions,
  budget: Budget,
): Query {
  try {
    return new QueryParser(new QueryScanner(source, schema, options, budget)).query();
  } catch (error) {
    const isInvalid = error instanceof CommandError && !(error instanceof OverBudget);
    if (!isInvalid || options.dialect !== 1 || !options.isDialectImplied) throw error;
    return parseQuery(source, schema, { ...options, dialect: 2 }, budget);
  }
}
