/**
 * BZMPOP timeout numkeys key [key ...] MIN | MAX [COUNT count]
 *
 * ZMPOP that waits up to `timeout` seconds for a sorted set. Reply: as ZMPOP. Complexity:
 * O(K + M log N) for K keys and M members. https://redis.io/docs/latest/commands/bzmpop/
 * @module
 */
import { type Blocking, defineBlocking, timeoutAt, timeoutMs } from "../blocking.ts";
import { type MultiPopCall, parseMultiPop, popElements } from "./popping.ts";

export const bzmpop = defineBlocking<MultiPopCall & Blocking>({
  name: "bzmpop",
  code: 0x0810,
  arity: -5,
  flags: ["write", "blocking", "movablekeys"],
  keys: { first: 0, last: 0, step: 0 },
  keySpecs: [{ flags: "RW access delete", keys: { countAt: 2 } }],
  frees: true,
  group: "sorted-set",
  since: "7.0.0",
  summary: "Remove and return members with scores in a sorted set or block until one is available",
  complexity:
    "O(K) + O(M*log(N)) where K is the number of provided keys, N being the number of " +
    "elements in the sorted set, and M being the number of elements popped.",
  parse: (args) => ({ ...parseMultiPop(args, 1), timeoutMs: timeoutAt(args, 0) }),
  waits: {
    type: "zset",
    keys: ({ keys }) => keys,
    timeoutMs,
    serve({ db }, { end, count }, key, reply) {
      reply.array(2);
      reply.bulk(key);
      popElements(db, key, db.sortedSet(key), end, count, "nested", reply);
    },
  },
});
