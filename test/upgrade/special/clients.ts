/**
 * Blocked clients and transactions for the stored log.
 * @module
 */
import { replicaOf } from "../../../src/node/restore/testing/rig.ts";
import type { TestNode } from "../../../src/node/testing/harness.ts";
import { until } from "../../../src/platform/testing/wait.ts";
import { randomCommand } from "../../differential/generator.ts";
import type { Choices } from "../../differential/random.ts";
import { connect } from "../connect.ts";
import { fits, lines } from "./session.ts";

/** Two clients block with the first command, and the other commands end both waits. */
const waits = [
  "BLPOP a b 0; RPUSH b 1 2 3",
  "BRPOP a 0; SET a text; DEL a; RPUSH b 1 2; RENAME b a",
  "BLMOVE a b LEFT RIGHT 0; MULTI; RPUSH a 1; RPUSH a 2; EXEC",
  "BRPOPLPUSH a b 0; SET b text; RPUSH a 1",
  "BLMPOP 0 2 a b RIGHT COUNT 2; EVAL redis.call('rpush','a',1,2,3) 0",
  "BZPOPMIN a 0; ZADD a 1 m; ZADD a 2 n",
  "BZPOPMAX a 0; SELECT 9; ZADD a 1 m 2 n; SWAPDB 0 9; SELECT 0",
  "BZMPOP 0 1 a MAX COUNT 2; ZADD a 1 m 2 n 3 o",
  "XREAD BLOCK 0 STREAMS a s $ $; XADD s 1 f v",
  "XREADGROUP GROUP g c BLOCK 0 STREAMS s >; XADD s 1 f v; XADD s 2 f v",
  "XREADGROUP GROUP g c BLOCK 0 CLAIM 0 STREAMS s >; XADD s 1 f v; XADD s 2 f v",
  "XREADGROUP GROUP g c BLOCK 0 STREAMS s >; XGROUP DESTROY s g",
  "XREADGROUP GROUP g c BLOCK 0 NOACK STREAMS s >; FLUSHDB",
];

export async function blockClients(test: TestNode): Promise<void> {
  await using writer = await connect(test);
  await using first = await connect(test);
  await using second = await connect(test);
  const { machine } = replicaOf(test);
  for (const [blocking, ...writes] of waits.map(lines)) {
    await writer.call("FLUSHDB");
    await writer.call("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM");
    const replies = [];
    for (const client of [first, second]) {
      const before = machine.appliedIndex;
      replies.push(client.send(...blocking));
      await until(() => machine.appliedIndex > before);
    }
    for (const words of writes) await writer.call(...words);
    await Promise.all(replies);
  }
  await first.call("BLPOP", "never", "0.01");
}

export async function useTransactions(test: TestNode, c: Choices): Promise<void> {
  await using client = await connect(test);
  await client.call("SELECT", 3);
  for (let n = 0; n < 60; n++) {
    const between = lines(c.of(["PING", "PING", "INCR watched", "DEL watched"]));
    const body = c.list(5, () => randomCommand(c)).filter((words) => fits(words, 300));
    const all = [["WATCH", "watched"], ...between, ["MULTI"], ...body, ["EXEC"]];
    await Promise.all(client.sendAll(all));
  }
}
