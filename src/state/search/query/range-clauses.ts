/**
 * Parses the clauses for NUMERIC and GEO fields: `@n:[1 (5]`, `@n:[3]`, `@n >= 3` and
 * `@place:[longitude latitude radius unit]`.
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import type { Field } from "../schema/schema.ts";
import { isValidPoint } from "../text/numbers.ts";
import type { QueryScanner } from "./query-scanner.ts";
import type { Bound, QueryNode } from "./syntax-tree.ts";

const metresPerUnit: ReadonlyMap<string, number> = new Map([
  ["m", 1],
  ["km", 1000],
  ["mi", 1609.34],
  ["ft", 0.3048],
]);

const lowest: Bound = { value: -Infinity, isExclusive: false };
const highest: Bound = { value: Infinity, isExclusive: false };

function numericNode(field: Field | null, min: Bound, max: Bound): QueryNode {
  return field === null ? { kind: "none" } : { kind: "numeric", field, min, max };
}

function parseBound(scanner: QueryScanner): Bound {
  const isExclusive = scanner.take("(");
  const value = scanner.number();
  scanner.take(",");
  return { value, isExclusive };
}

function parseCircle(scanner: QueryScanner, field: Field | null, center: [number, number]) {
  const radius = parseBound(scanner).value;
  const unit = metresPerUnit.get(scanner.word().toLowerCase());
  if (unit === undefined) throw new CommandError("Invalid GeoFilter unit");
  if (!isValidPoint(center)) throw new CommandError("Invalid GeoFilter lat/lon");
  if (!(radius > 0)) throw new CommandError("Invalid GeoFilter radius");
  scanner.expect("]");
  if (field === null) return { kind: "none" } as const;
  return { kind: "geo", field, center, radiusMetres: radius * unit } as const;
}

/**
 * Parses a range or a circle after its `[`.
 * @param at - The position of the field's name.
 */
export function parseRange(scanner: QueryScanner, name: string, at: number): QueryNode {
  const first = parseBound(scanner);
  const second = scanner.peek() === "]" && !first.isExclusive ? first : parseBound(scanner);
  if (second === first) scanner.preferDialect2();
  if (scanner.take("]")) return numericNode(scanner.resolve(name, "NUMERIC", at), first, second);
  return parseCircle(scanner, scanner.resolve(name, "GEO", at), [first.value, second.value]);
}

/** Parses the number after a comparison operator. */
export function parseComparison(
  scanner: QueryScanner,
  field: Field | null,
  operator: string,
): QueryNode {
  scanner.preferDialect2();
  const bound = { value: scanner.number(), isExclusive: operator === "<" || operator === ">" };
  if (operator[0] === "<") return numericNode(field, lowest, bound);
  if (operator[0] === ">") return numericNode(field, bound, highest);
  const child = numericNode(field, bound, bound);
  return operator === "==" ? child : { kind: "not", child };
}
