// Goal: the sweep measures commands that work, because a refusal would look fast.
// Method: run each case a few times with small data, against a node in this process.
import { expect, onTestFinished, test } from "vitest";
import { RawClient, wordsOf } from "../../bench/raw-client.ts";
import { coreFamilies, moduleFamilies } from "../../bench/sweep-cases.ts";
import { sizes } from "../../bench/sweep-data.ts";
import { Stage, type Target } from "../../bench/sweep-load.ts";
import { open } from "../../src/index.ts";

async function startNode(): Promise<Target> {
  const db = await open({ temporary: true });
  onTestFinished(() => db.close());
  const { port } = await db.listen({ port: 0 });
  const client = await RawClient.connect(port);
  onTestFinished(() => client[Symbol.dispose]());
  return { port, client };
}

test("sweep: a node accepts the commands of every case, round after round", async () => {
  const node = await startNode();
  const stage = await Stage.open([node], sizes[0]);
  for (const cases of Object.values({ ...coreFamilies, ...moduleFamilies }))
    for (const [name, one] of Object.entries(cases))
      await stage.withLoad(one, async (load) => {
        for (const count of [1, 2]) {
          const { before, operations } = load.nextRound(count);
          await node.client.send(before);
          for (const requests of operations)
            await expect(node.client.exchange(requests), name).resolves.not.toBe("");
        }
      });
});

test("sweep: an error fails even within EXEC, but a negative number does not", async () => {
  const { client } = await startNode();
  const run = (...lines: string[]): Promise<string> => client.run(...lines.map(wordsOf));
  expect(await run("SET 'a key' -12", "GET 'a key'")).toBe("+OK\r\n$3\r\n-12\r\n");
  await expect(run("LPOP 'a key'")).rejects.toThrow("WRONGTYPE");
  await expect(run("MULTI", "PING", "LPOP 'a key'", "EXEC")).rejects.toThrow("WRONGTYPE");
});
