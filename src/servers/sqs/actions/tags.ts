/**
 * TagQueue, UntagQueue and ListQueueTags.
 * @module
 */
import { action } from "../call.ts";
import { required } from "../errors.ts";
import { list, text } from "../protocol/shapes.ts";
import { withTags } from "../settings.ts";
import { tagMap } from "./queues.ts";

export const TagQueue = action(
  "TagQueue",
  { QueueUrl: text, Tags: tagMap },
  async (call, input) => {
    const name = await call.queueAt(input.QueueUrl);
    const tags = required(input.Tags?.size ? input.Tags : undefined, "Tags");
    return call.edit(name, (old) => withTags(old, name, tags));
  },
);

export const UntagQueue = action(
  "UntagQueue",
  { QueueUrl: text, TagKeys: list(text, "TagKey") },
  async (call, input) => {
    const name = await call.queueAt(input.QueueUrl);
    const keys = new Set(required(input.TagKeys, "TagKeys"));
    return call.edit(name, (old) => {
      const kept = Object.entries(old.tags).filter(([key]) => !keys.has(key));
      return { ...old, tags: Object.fromEntries(kept) };
    });
  },
);

export const ListQueueTags = action(
  "ListQueueTags",
  { QueueUrl: text },
  async (call, { QueueUrl }) =>
    call.read(await call.queueAt(QueueUrl), ({ tags }) =>
      Object.keys(tags).length === 0 ? {} : { Tags: tags },
    ),
);
