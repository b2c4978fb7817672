// Goal: `hll-sparse-max-bytes` changes the encoding of a HyperLogLog at the same element as in
// Redis 8.8, on a running node and with the same bytes.
// @module-tag redis8
import { expect, test } from "vitest";
import type { RawClient } from "./client.ts";
import { nodeOfTests, redisOfTests } from "./redis.ts";

const redis = redisOfTests();
const node = nodeOfTests();

test.each(["0", "17", "100", "3000", "20000"])(
  "hyperloglog: the sparse encoding has at most %s bytes",
  async (limit) => {
    const key = `h${limit}`;
    const states = async (client: RawClient): Promise<string[]> => {
      const replies = [client.call("CONFIG", "SET", "hll-sparse-max-bytes", limit)];
      for (let n = 0; n < 60; n++) {
        const elements = Array.from({ length: n + 1 }, (_, i) => `${n} ${i}`);
        replies.push(client.call("PFADD", key, ...elements));
        if (n % 3 === 0) replies.push(client.call("PFCOUNT", key));
        replies.push(client.call("PFDEBUG", "ENCODING", key), client.call("GET", key));
      }
      replies.push(client.call("PFMERGE", `${key} merged`, key), client.call("GET", key));
      return (await Promise.all(replies)).map((reply) => reply.toString("latin1"));
    };
    const expected = await states(redis.client);
    const found = await states(node.client);
    for (const [n, reply] of found.entries()) expect(reply, `reply ${n}`).toBe(expected[n]);
  },
);
