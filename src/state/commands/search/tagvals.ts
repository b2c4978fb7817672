/**
 * FT.TAGVALS index field
 *
 * Reply: the distinct tags of a TAG field, sorted.
 * https://redis.io/docs/latest/commands/ft.tagvals/
 * @module
 */
import { type Budget, keptTextUnits, price, sortingUnits } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { InvertedIndex } from "../../search/index/inverted-index.ts";
import type { BitSet } from "../../search/structures/bit-set.ts";
import { defineListCommand, replyTexts } from "./define.ts";

/** True if one of the documents has this term. */
function occursIn(docs: BitSet, inverted: InvertedIndex, term: number, budget: Budget): boolean {
  const postings = inverted.postings.view(term);
  for (let at = 0; at < postings.length; at += 2) {
    budget.pay(1);
    if (docs.has(postings[at])) return true;
  }
  return false;
}

export const ftTagvals = defineListCommand({
  name: "ft.tagvals",
  arity: 3,
  summary: "Lists the distinct values of a TAG field",
  complexity: "O(tags)",
  arguments: "index field",
  parse: (reader) => ({ index: reader.name("the index"), name: reader.name("the field") }),
  indexOf: ({ index }) => index,
  list(call, { index, name }) {
    const handle = call.handleOf(index);
    const field = handle.schema().field(name);
    if (field === undefined) throw new CommandError("No such field");
    if (field.type !== "TAG") throw new CommandError("Not a tag field");
    const view = call.open(handle);
    const inverted = view.index.of(field).inverted as InvertedIndex;
    const { ids, strings } = inverted.terms;
    const tags: string[] = [];
    call.withinTimeout(null, () => {
      view.budget.pay(ids.end + sortingUnits(ids.size, 0));
      const { visible, budget } = view;
      for (let id = 0; id < ids.end; id++) {
        if (!strings.has(id) || !occursIn(visible, inverted, id, budget)) continue;
        view.budget.pay(keptTextUnits(strings.end(id) - strings.start(id)));
        tags.push(strings.text(id));
      }
    });
    return tags.sort();
  },
  combine(lists, call) {
    const tags = lists.flat();
    call.context.keyspace.budget.pay(tags.length * price.visit + sortingUnits(tags.length, 0));
    return tags.sort().filter((tag, n) => tag !== tags[n - 1]);
  },
  write: replyTexts,
});
