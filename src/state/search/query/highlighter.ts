/**
 * Applies HIGHLIGHT and SUMMARIZE to the values that a query returns. The index stores no byte
 * offsets, so each value is split into words again, which are looked up among the query's terms.
 * @module
 */
import { price } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { InvertedIndex } from "../index/inverted-index.ts";
import type { Field } from "../schema/schema.ts";
import { quote } from "../text/scanner.ts";
import { wordsIn } from "../text/tokenizer.ts";
import {
  type Match,
  type MatchedText,
  type SummaryOptions,
  summaryOf,
  type Tags,
  withTags,
} from "./excerpts.ts";
import type { IndexView } from "./index-view.ts";
import { childrenOf, isTextNode, type QueryNode } from "./syntax-tree.ts";
import { TermExpander } from "./term-expansion.ts";

interface Scope {
  /** The names after FIELDS. If there are none, the option applies to all TEXT fields. */
  readonly fields: ReadonlySet<string>;
}

export interface HighlightOptions {
  readonly highlight: (Scope & { readonly tags: Tags }) | null;
  readonly summary: (Scope & SummaryOptions) | null;
}

/** The cost of one byte of a value, and of finding one of its words and looking it up. */
const byteUnits = 6;
const wordUnits = 100;
/** The heap memory of a term of the query, of a word's offsets, and of a match. */
const termBytes = 64;
const wordBytes = 24;
const matchBytes = 160;

export class Highlighter {
  private readonly view: IndexView;
  private readonly options: HighlightOptions;
  /** For each field, the clause that each term id satisfies. */
  private readonly clauses = new Map<Field, Map<number, Match["clause"]>>();

  /** @throws CommandError if FIELDS has an unknown name, or if the budget is spent. */
  constructor(view: IndexView, filter: QueryNode, options: HighlightOptions) {
    this.view = view;
    this.options = options;
    if (view.schema.definition.hints.some((hint) => hint === "NOHL" || hint === "NOOFFSETS"))
      throw new CommandError("HIGHLIGHT and SUMMARIZE need an index without NOHL and NOOFFSETS");
    for (const scope of [options.highlight, options.summary])
      for (const name of scope?.fields ?? [])
        if (view.schema.field(name) === undefined)
          throw new CommandError(`Property \`${quote(name)}\` is not in schema`);
    this.addClauses(filter, new TermExpander(view));
  }

  private addClauses(node: QueryNode, expander: TermExpander): void {
    if (node.kind === "not") return;
    for (const child of childrenOf(node)) this.addClauses(child, expander);
    if (!isTextNode(node)) return;
    const { budget, documents } = this.view;
    const { fields, termCount, postingCount } = expander.expand(node);
    budget.pay(termCount * price.kept);
    budget.hold(termCount * termBytes);
    const clause = { weight: Math.log(2 + documents.count / postingCount) };
    for (const { field, terms } of fields) {
      const byTerm = this.clauses.getOrInsertComputed(field, () => new Map());
      for (const term of terms) byTerm.set(term, clause);
    }
  }

  /** Returns a value of a field as the reply shows it. @throws OverBudget */
  format(field: Field, value: Buffer): Buffer {
    const { budget } = this.view;
    const { highlight, summary } = this.options;
    const covers = ({ fields }: Scope): boolean => fields.size === 0 || fields.has(field.name);
    const isHighlighted = highlight !== null && covers(highlight) && this.clauses.has(field);
    const isSummarized = summary !== null && covers(summary);
    if (!isHighlighted && !isSummarized) return value;
    budget.pay(wordUnits + value.length * byteUnits);
    budget.hold(value.length);
    const matched = this.match(field, value.toString("latin1"));
    const tags: Tags = isHighlighted ? highlight.tags : ["", ""];
    const text = isSummarized
      ? summaryOf(matched, summary, tags, budget)
      : withTags(matched, { start: 0, end: value.length }, tags, budget);
    return Buffer.from(text, "latin1");
  }

  private match(field: Field, text: string): MatchedText {
    const { budget, index } = this.view;
    const { terms } = index.of(field).inverted as InvertedIndex;
    const clauses = this.clauses.get(field);
    const starts: number[] = [];
    const ends: number[] = [];
    const matches: Match[] = [];
    for (const { term, kind, start, end } of wordsIn(text, budget)) {
      budget.pay(wordUnits);
      if (kind !== "compound" || start >= (ends.at(-1) ?? 0)) {
        budget.hold(wordBytes);
        starts.push(start);
        ends.push(end);
      }
      const clause = clauses?.get(terms.findText(term));
      // A compound is marked only if none of its words is.
      if (clause === undefined || start < (matches.at(-1)?.end ?? 0)) continue;
      budget.pay(wordUnits);
      budget.hold(matchBytes);
      matches.push({ start, end, position: starts.length - 1, clause });
    }
    return { text, starts, ends, matches };
  }
}
