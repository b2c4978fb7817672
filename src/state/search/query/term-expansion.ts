/**
 * Finds the indexed terms that a clause stands for: the words with the same stem, or those that
 * match a pattern. Unlike Redis, it never cuts the list short, so results are always complete.
 * @module
 */

import { price } from "../../keyspace/budget.ts";
import type { InvertedIndex } from "../index/inverted-index.ts";
import type { Field } from "../schema/schema.ts";
import { stemUnits } from "../text/languages.ts";
import type { TermPattern } from "../text/term-patterns.ts";
import type { IndexView } from "./index-view.ts";
import type { TermsNode } from "./syntax-tree.ts";

/** The terms of a clause in one field. */
export interface FieldTerms {
  readonly field: Field;
  readonly inverted: InvertedIndex;
  readonly terms: readonly number[];
}

interface Expansion {
  /** Only the fields that have at least one of the terms. */
  readonly fields: readonly FieldTerms[];
  readonly termCount: number;
  readonly postingCount: number;
}

/** The cost of looking up a word with its stem, and of testing a term without its bytes. */
const lookupUnits = 200;
const testUnits = 8;
/** The heap memory of the list for one field, and of each term in it. */
const fieldBytes = 256;
const termBytes = 16;

export class TermExpander {
  private readonly view: IndexView;
  private readonly known = new Map<TermsNode, Expansion>();

  constructor(view: IndexView) {
    this.view = view;
  }

  /** @throws OverBudget */
  expand(node: TermsNode): Expansion {
    const expansion = this.known.get(node) ?? this.compute(node);
    this.known.set(node, expansion);
    return expansion;
  }

  private compute(node: TermsNode): Expansion {
    const { index, budget } = this.view;
    const fields: FieldTerms[] = [];
    let termCount = 0;
    let postingCount = 0;
    for (const field of node.fields) {
      const inverted = index.of(field).inverted as InvertedIndex;
      const terms = node.terms.flatMap((term) => {
        if (typeof term !== "string") return this.matching(inverted, term);
        budget.pay(lookupUnits + term.length * price.textByte + stemUnits(term, node.language));
        const found = inverted.termsFor(term, node.language);
        budget.pay(found.length * price.visit);
        budget.hold(found.length * termBytes);
        return found;
      });
      if (terms.length === 0) continue;
      budget.hold(fieldBytes);
      fields.push({ field, inverted, terms });
      termCount += terms.length;
      for (const term of terms) postingCount += inverted.documentFrequency(term);
    }
    return { fields, termCount, postingCount };
  }

  private matching({ terms: { ids, strings } }: InvertedIndex, pattern: TermPattern): number[] {
    const { budget } = this.view;
    const found: number[] = [];
    budget.pay(lookupUnits + ids.end * testUnits);
    for (let term = 0; term < ids.end; term++) {
      if (!strings.has(term)) continue;
      const start = strings.start(term);
      const end = strings.end(term);
      budget.pay((end - start) * price.examinedByte);
      if (pattern.matches(strings.buffer(term), start, end, budget)) found.push(term);
    }
    budget.pay(found.length * price.visit);
    budget.hold(found.length * termBytes);
    return found;
  }
}
