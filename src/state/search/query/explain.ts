/**
 * Prints a parsed query for FT.EXPLAIN, in a layout like that of Redis.
 * @module
 */
import { type Budget, price } from "../../keyspace/budget.ts";
import type { Schema } from "../schema/schema.ts";
import { stemOf, stemUnits } from "../text/languages.ts";
import { formatNumber } from "../text/numbers.ts";
import { childrenOf, type Query, type QueryNode, type TermsNode } from "./syntax-tree.ts";

function termLines(
  { fields, terms, language }: TermsNode,
  schema: Schema,
  budget: Budget,
): string[] {
  const texts = terms.map((term) => (typeof term === "string" ? term : `PATTERN{${term.text}}`));
  const scope = fields === schema.textFields ? "" : `@${fields.map(({ name }) => name).join("|")}`;
  if (fields[0]?.type === "TAG") return [`TAG:${scope} {`, ...texts.map((tag) => `  ${tag}`), "}"];
  budget.pay(stemUnits(texts[0], language));
  const stem = language ? ` +${stemOf(texts[0], language)}(expanded)` : "";
  return [`${scope === "" ? "" : `${scope}:`}${texts[0]}${stem}`];
}

/** The line of a leaf, or the title of a node with children. */
function titleOf(node: Exclude<QueryNode, TermsNode>): string {
  switch (node.kind) {
    case "and": {
      if (node.proximity === null) return "INTERSECT";
      const { slop, isOrdered } = node.proximity;
      if (slop === 0 && isOrdered) return "EXACT";
      return `INTERSECT (slop ${formatNumber(slop)}${isOrdered ? ", in order" : ""})`;
    }
    case "weighted":
      return `WEIGHT ${formatNumber(node.weight)}`;
    case "numeric": {
      const { min, max, field } = node;
      const from = `${formatNumber(min.value)} ${min.isExclusive ? "<" : "<="}`;
      const to = `${max.isExclusive ? "<" : "<="} ${formatNumber(max.value)}`;
      return `NUMERIC {${from} @${field.name} ${to}}`;
    }
    case "geo":
      return `GEO ${node.field.name}:{${node.center} --> ${formatNumber(node.radiusMetres)} m}`;
    case "vector-range":
      return `VECTOR {distance to @${node.field.name} <= ${formatNumber(node.radius)}}`;
    case "missing":
      return `ISMISSING{${node.field.name}}`;
    case "keys":
      return `IDS {${node.keys.length} keys}`;
    default:
      return { all: "<WILDCARD>", none: "<empty>", or: "UNION", not: "NOT", optional: "OPTIONAL" }[
        node.kind
      ];
  }
}

/** @returns the lines. @throws OverBudget */
export function explainQuery({ filter, knn }: Query, schema: Schema, budget: Budget): string[] {
  const lines: string[] = [];
  const add = (indent: string, text: string): void => {
    budget.pay(price.kept + (indent.length + text.length) * price.textByte);
    // The lines are joined, and then converted to bytes.
    budget.hold(3 * (indent.length + text.length));
    lines.push(indent + text);
  };
  const print = (node: QueryNode, indent: string): void => {
    const children = childrenOf(node);
    if (node.kind === "terms")
      for (const line of termLines(node, schema, budget)) add(indent, line);
    else add(indent, titleOf(node) + (children.length > 0 ? " {" : ""));
    for (const child of children) print(child, `${indent}  `);
    if (children.length > 0) add(indent, "}");
  };
  if (knn !== null) add("", "VECTOR {");
  print(filter, knn === null ? "" : "  ");
  if (knn !== null)
    add("", `} => {K=${knn.k} nearest in @${knn.field.name} AS ${knn.distanceName}}`);
  return lines;
}
