/**
 * Divides a clause into the terms that Redis scores separately. A stemmed word has up to three: the
 * word itself, all inflections of its stem together, and the stem as a word. An inflected word is
 * therefore counted twice where it occurs exactly.
 * @module
 */
import { price } from "../../keyspace/budget.ts";
import type { InvertedIndex } from "../index/inverted-index.ts";
import { absent } from "../structures/dictionary.ts";
import { stemOf, stemUnits } from "../text/languages.ts";
import type { TermPattern } from "../text/term-patterns.ts";
import type { Matcher } from "./matcher.ts";
import { isTextNode, type TermsNode } from "./syntax-tree.ts";
import type { FieldTerms } from "./term-expansion.ts";

export interface ScoredTerm {
  /** The statistics of a word cover all TEXT fields, even those that the clause does not search. */
  readonly fields: readonly FieldTerms[];
  readonly isStem: boolean;
}

/** The cost of looking up a word in one field, without its bytes. */
const lookupUnits = 60;

type Lookup = (inverted: InvertedIndex) => readonly number[];

function inFields({ view }: Matcher, node: TermsNode, word: string, lookup: Lookup): FieldTerms[] {
  const { fields } = node;
  const found: FieldTerms[] = [];
  for (const field of isTextNode(node) ? view.schema.textFields : fields) {
    const inverted = view.index.of(field).inverted as InvertedIndex;
    const terms = lookup(inverted);
    view.budget.pay(lookupUnits + word.length * price.textByte + terms.length * price.visit);
    if (terms.length > 0) found.push({ field, inverted, terms });
  }
  return found;
}

function exactly(matcher: Matcher, node: TermsNode, word: string): ScoredTerm {
  const fields = inFields(matcher, node, word, ({ terms }) => {
    const term = terms.findText(word);
    return term === absent ? [] : [term];
  });
  return { fields, isStem: false };
}

/** The scored terms for one of the node's words or tags. @throws OverBudget */
export function termsOfWord(matcher: Matcher, node: TermsNode, word: string): ScoredTerm[] {
  const terms = [exactly(matcher, node, word)];
  const { language } = node;
  if (language === null) return terms;
  matcher.view.budget.pay(stemUnits(word, language));
  const stem = stemOf(word, language);
  const fields = inFields(matcher, node, stem, (inverted) => inverted.inflectionsOf(stem));
  terms.push({ fields, isStem: true });
  if (stem !== word) terms.push(exactly(matcher, node, stem));
  return terms;
}

/** Yields each word that matches one of the node's patterns once. @throws OverBudget */
export function* termsOfPattern(
  matcher: Matcher,
  node: TermsNode,
  pattern: TermPattern,
): Generator<ScoredTerm> {
  const clause = node.terms.length === 1 ? node : { ...node, terms: [pattern] };
  const earlier = new Set<InvertedIndex>();
  for (const { inverted, terms } of matcher.expander.expand(clause).fields) {
    for (const id of terms) {
      const term = exactly(matcher, node, inverted.terms.strings.text(id));
      if (!term.fields.some((each) => earlier.has(each.inverted))) yield term;
    }
    earlier.add(inverted);
  }
}
