// Goal: while a write waits for the log, no read reports a key as expired that the write then
// renews, and none serves a key long after its deadline. Everything else stays readable.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test } from "vitest";
import { closeAll, leaderOf, TestCluster } from "../../cluster/testing/nodes.ts";
import type { TestNode } from "../../node/testing/harness.ts";
import { pause } from "../../platform/testing/wait.ts";
import { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import { commandNamed } from "../../state/commands/table.ts";
import { call, errorIn } from "../api/call.ts";

const undecided = /^-(ERR )?.*TRYAGAIN \[EXPIRY_UNDECIDED\]/;

const run = (node: TestNode, line: string): Promise<string> =>
  node.run(...(line.split(" ") as [string]));

async function started(...lines: string[]) {
  const cluster = new TestCluster();
  const node = await leaderOf([await cluster.open("a")]);
  onTestFinished(() => closeAll([node]));
  for (const line of lines) expect(await run(node, line)).not.toMatch(/^-/);
  const setAnswers = (answers: boolean): void => {
    cluster.group.answers = answers;
    cluster.group.changed();
  };
  return { node, setAnswers };
}

test("read time: a key does not expire while its renewal is in the log", async () => {
  const { node, setAnswers } = await started("set lock 1 px 200");
  setAnswers(false);
  const renewal = run(node, "pexpire lock 60000");
  await pause(700);
  expect(await run(node, "exists lock")).toBe(":1\r\n");
  setAnswers(true);
  expect(await renewal).toBe(":1\r\n");
});

test("read time: the deletion of expired keys holds no read back", async () => {
  const { node, setAnswers } = await started("set first 1 px 200", "set second 1 px 2000");
  setAnswers(false);
  await pause(3000);
  expect(await run(node, "exists second")).toBe(":0\r\n");
  setAnswers(true);
});

const manyFields = Array.from({ length: 600 }, (_, n) => `field${n} ${"v".repeat(80)}`).join(" ");

test.for([false, true])(
  "read time: only what is overdue is refused during a stall (evicted: %s)",
  async (isEvicted) => {
    const { node, setAnswers } = await started(
      "ft.create due prefix 1 doc: schema g tag",
      "ft.create later prefix 1 other: schema g tag",
      ...["set plain 1", "set later 1 ex 600", "set token 1 px 1500"],
      ...["hset doc:1 g a", "pexpire doc:1 1500", "hset other:1 g a", "expire other:1 600"],
      ...["hset small a 1 b 2", "hpexpire small 1500 fields 1 a"],
      ...[`hset large a 1 b 2 ${manyFields}`, "hpexpire large 1500 fields 1 a"],
    );
    if (isEvicted) await node.node.engine.evictAll();
    setAnswers(false);
    const write = run(node, "set any 1");
    await pause(3000);
    const ofHashes = ["small", "large"].flatMap((key) => [
      `hget ${key} a`,
      `hexists ${key} a`,
      `httl ${key} fields 1 a`,
      `hlen ${key}`,
      `hgetall ${key}`,
      `hscan ${key} 0 count 1000`,
    ]);
    const ofKeys = ["get token", "mget plain token", "ttl token", "keys *", "scan 0 count 100"];
    const script = "eval_ro return(redis.call('get','token'))and(1) 0";
    for (const line of [...ofKeys, ...ofHashes, script, "ft.search due *"])
      expect(await run(node, line), line).toMatch(undecided);
    const exists = call(
      node.node.engine,
      commandNamed("exists") as CommandSpec,
      0,
      Args.of("token"),
    );
    expect(errorIn(await exists)).toMatch(/^TRYAGAIN/);
    for (const line of ["get plain", "get later", "hget small b", "hget large b"])
      expect(await run(node, line), line).toMatch(/^\$1/);
    expect(await run(node, "ft.search later * nocontent")).toContain("other:1");
    setAnswers(true);
    await write;
    expect(await run(node, "get token")).toBe("$-1\r\n");
  },
);
