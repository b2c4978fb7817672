/**
 * FT.TAGVALS index field
 *
 * Reply: the distinct tags of a TAG field, sorted.
 * https://redis.io/docs/latest/commands/ft.tagvals/
 * @module
 */
import { keptTextUnits, sortingUnits } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { InvertedIndex } from "../../search/index/inverted-index.ts";
import { defineSearchCommand, replyText } from "./define.ts";

export const ftTagvals = defineSearchCommand({
  name: "ft.tagvals",
  arity: 3,
  summary: "Lists the distinct values of a TAG field",
  complexity: "O(tags)",
  arguments: "index field",
  parse: (reader) => ({ index: reader.name("the index"), name: reader.name("the field") }),
  run(call, { index, name }, reply) {
    const handle = call.handleOf(index);
    const field = handle.schema.field(name);
    if (field === undefined) throw new CommandError("No such field");
    if (field.type !== "TAG") throw new CommandError("Not a tag field");
    const view = handle.open();
    const { ids, strings } = (view.index.of(field).inverted as InvertedIndex).terms;
    const tags: string[] = [];
    call.withinTimeout(null, () => {
      view.budget.pay(ids.end + sortingUnits(ids.size, 0));
      for (let id = 0; id < ids.end; id++) {
        if (!strings.has(id)) continue;
        view.budget.pay(keptTextUnits(strings.end(id) - strings.start(id)));
        tags.push(strings.text(id));
      }
    });
    reply.set(tags.length);
    for (const tag of tags.sort()) replyText(reply, tag);
  },
});
