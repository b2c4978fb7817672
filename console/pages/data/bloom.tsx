/**
 * The parameters of a Bloom filter, and how full it is. Its items cannot be listed.
 * @module
 */
import { usePoll } from "../../api/poll.ts";
import { bytes, count, percent } from "../../ui/format.ts";
import { Facts, Progress } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { type Bytes, toArray } from "./bytes.ts";
import type { KeyType } from "./collection.ts";
import { pairsOf, type Redis } from "./redis.ts";

export const bloom: KeyType = {
  title: "Bloom filter",
  creator: "BF.RESERVE",
  length: ["BF.CARD", "item"],
  inputs: [
    { label: "Error rate", kind: "line", initial: "0.01" },
    { label: "Capacity", kind: "line", initial: "1000" },
  ],
  create: (key, [rate, capacity]) => [["BF.RESERVE", key, rate.trim(), capacity.trim()]],
  collections: () => [],
};

/** The position of the first layer's error rate in the header of BF.SCANDUMP. */
const errorRateOffset = 44;

async function describe(redis: Redis, name: Bytes) {
  const [info, dump] = await Promise.all([
    redis.one(["BF.INFO", name]),
    redis.one(["BF.SCANDUMP", name, 0]),
  ]);
  const [capacity, size, layers, items, expansion] = pairsOf(info.items).map(([, { text }]) =>
    Number(text),
  );
  const header = new DataView(toArray(dump.items[1].text).buffer);
  // The first layer of a scalable filter has half of the requested rate.
  const errorRate = header.getFloat64(errorRateOffset, true) * (expansion > 0 ? 2 : 1);
  return { capacity, size, layers, items, expansion, errorRate };
}

export function BloomFilter({ redis, name }: { redis: Redis; name: Bytes }) {
  const poll = usePoll(() => describe(redis, name), [], null);
  return (
    <Loaded poll={poll}>
      {({ capacity, size, layers, items, expansion, errorRate }) => (
        <>
          <Progress
            label={`${percent(items / capacity)} full`}
            part={items / capacity}
            note={`${count(items)} of ${count(capacity)} items`}
          />
          <Facts
            rows={[
              ["Size", bytes(size)],
              ["Error rate", String(errorRate)],
              ["Layers", count(layers)],
              [
                "When it is full",
                expansion > 0
                  ? `adds a layer with ${count(expansion)} times the capacity of the last one`
                  : "refuses new items",
              ],
            ]}
          />
        </>
      )}
    </Loaded>
  );
}
