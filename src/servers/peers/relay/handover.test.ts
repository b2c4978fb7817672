// Goal: whenever a handover begins, and whichever node learns of its end first, a client gets the
// same replies as from a single node.
// @module-tag virtual-time
// @module-tag slow
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { sized } from "../../../platform/testing/sized.ts";
import { until } from "../../../platform/testing/wait.ts";
import { FakeServer } from "../../redis/testing/fake.ts";
import { RelayPair } from "../testing/relay-pair.ts";

const command = fc.constantFrom(
  ...["incr a", "get a", "ping", "select 1", "select 0", "multi", "exec", "discard", "unknown"],
  "multi\r\nincr a\r\nexec",
  "rpush l x\r\nblpop l 0",
);
const turn = fc.record({
  lines: fc.array(command, { maxLength: 4 }),
  frames: fc.nat(4),
  advances: fc.boolean(),
});

function stagesOf({ views: [former, next], leader }: RelayPair, isFormerFirst: boolean) {
  const resign = (): void => {
    leader.engine.apply();
    former.lead(null);
  };
  const learners = isFormerFirst ? [former, next] : [next, former];
  return [() => former.handOver(), resign, ...learners.map((view) => () => view.lead(1))];
}

test.each(["leader", "follower"] as const)("handover: a client of the %s", async (node) => {
  const turns = fc.array(turn, { minLength: 4, maxLength: 12 });
  const property = fc.property(turns, fc.boolean(), async (all, isFormerFirst) => {
    const alone = new FakeServer().connect();
    const expected = all.map(({ lines }) => alone.call(...lines)).join("");
    const pair = new RelayPair();
    Object.assign(pair.follower.engine, { keyspace: pair.leader.engine.keyspace });
    const stages = stagesOf(pair, isFormerFirst);
    const client = pair[node].connect();
    for (const { lines, frames, advances } of all) {
      client.send(...lines);
      await pair.deliver(frames);
      if (advances) stages.shift()?.();
      else for (const { engine } of [pair.leader, pair.follower]) engine.apply(1);
    }
    for (const stage of stages) stage();
    let sent = "";
    await until(async () => {
      await pair.settle();
      sent += client.transport.sent();
      return client.transport.destroyed || client.connection.quiet;
    });
    expect(sent).toBe(expected);
    expect(client.transport.destroyed).toBe(false);
    if (node === "follower") expect(pair.leader.redis.clients.size).toBe(0);
  });
  await fc.assert(property, { numRuns: sized(60, 2000) });
});
