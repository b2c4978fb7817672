/**
 * TS.MGET [LATEST] [WITHLABELS | SELECTED_LABELS name ...] FILTER filter ...
 *
 * Reply: the name, the labels and the newest sample of each series that passes all filters.
 * https://redis.io/docs/latest/commands/ts.mget/
 * @module
 */
import { newestOf } from "./get.ts";
import {
  defineLabelQuery,
  parseSelection,
  replyEntries,
  replyEntry,
  selectionSyntax,
} from "./label-query.ts";
import { chosenLabels, replyLabels } from "./labels.ts";
import { keywordsIn } from "./range-options.ts";
import { replySample } from "./results.ts";
import { sampleAt, withSample } from "./samples.ts";

const none = Buffer.alloc(0);

export const mget = defineLabelQuery({
  name: "ts.mget",
  arity: -3,
  since: "1.0.0",
  summary: "Reads the newest sample of each time series whose labels pass a filter",
  arguments: `latest=? ${selectionSyntax}`,
  parse: (args) => ({ ...parseSelection(args, 0), isLatest: keywordsIn(args, 0).has("latest") }),
  read(series, { choice, isLatest }) {
    const newest = newestOf(series, isLatest);
    const packed = newest === null ? none : withSample(none, newest.time, newest.value);
    return [series.key, chosenLabels(series.head.labels, choice), packed];
  },
  write(reply, matches) {
    replyEntries(reply, matches.length);
    for (const [key, labels, packed] of matches) {
      replyEntry(reply, key, 2);
      replyLabels(reply, labels);
      replySample(reply, packed.length === 0 ? null : sampleAt(packed, 0));
    }
  },
});
