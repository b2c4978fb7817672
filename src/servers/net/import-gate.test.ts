// Goal: an unfinished import keeps applications out on every node, and nobody else.
// Method: three whole nodes in memory, and a client that writes the import's record.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { inStep } from "../../cluster/testing/nodes.ts";
import { ServerGroup } from "./testing/server-group.ts";

async function importing(node: number) {
  const group = await ServerGroup.open();
  const importer = await group.clientWith(node, "hello 2 setname strongroom-import; set k 1");
  const record = async (fields: object): Promise<void> => {
    const text = JSON.stringify({ owner: "o", position: 0, ...fields });
    expect(await importer.call(`set strongroom:import ${text}`)).toBe("OK");
  };
  return { group, importer, record, client: group.connect(node) };
}

test.each([0, 1])("import: node %i refuses applications until the last phase", async (node) => {
  const { group, importer, record, client } = await importing(node);
  for (const phase of ["loading", "following"]) {
    await record({ isExclusive: true, phase });
    for (const command of ["get k", "set k 2", "scan 0", "flushall", "eval x 0", "blpop l 0"])
      expect(await client.call(command), command).toBe("LOADING");
  }
  expect(await client.call("multi; incr k; exec")).toMatch(/EXECABORT$/);
  expect(await client.call("ping; dbsize; acl setuser app; publish c m")).toBe("PONG 2 OK 0");
  expect(await importer.call("incr k")).toBe("2");
  await inStep(group.nodes);
  expect(await group.connect(node).call("readonly; get k; incr k")).toBe("OK 2 LOADING");
  await record({ isExclusive: true, phase: "finishing" });
  expect(await client.call("incr k")).toBe("3");
});

test("import: the record keeps applications out after a restart and a failover", async () => {
  const { group, record } = await importing(0);
  await record({ isExclusive: true, phase: "following" });
  await group.nodes[1].node.engine.evictAll();
  await group.kill(0);
  await group.start(0);
  for (const node of [0, 1, 2]) expect(await group.connect(node).call("get k")).toBe("LOADING");
});

test("import: a merge, and any other value under the record's name, keep nobody out", async () => {
  const { record, client } = await importing(0);
  await record({ isExclusive: false, phase: "loading" });
  const others = ['set strongroom:import {"isExclusive":true}', "set strongroom:import null"];
  for (const command of [...others, "del strongroom:import; rpush strongroom:import x"]) {
    await client.call(command);
    expect(await client.call("get k"), command).toBe("1");
  }
});
