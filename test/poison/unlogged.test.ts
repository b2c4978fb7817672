// Goal: work outside of log entries that hangs or exhausts the heap costs a node at most two
// restarts and no acknowledged write. Its owner is named and stopped, and nobody else is.
// Method: the test build of the program, under the supervisor of `npm start`.
// @module-tag etcd
import { expect, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { startThree, TestBuild } from "./requests.ts";

const smallHeap = { NODE_OPTIONS: "--max-old-space-size=320 --max-semi-space-size=4" };

/** The last reply as text, or "closed". A subscriber's connection stays open during `meanwhile`. */
async function asMallory(node: TestBuild, words: string[], meanwhile?: () => Promise<unknown>) {
  await node.eventually("GET", "kept");
  const client = await node.client();
  try {
    await client.call("AUTH", "mallory", "word");
    const reply = String(await client.send(...words));
    await meanwhile?.();
    return reply;
  } catch {
    return "closed";
  } finally {
    client.close();
  }
}

/** Makes one attempt, and returns the reply that shows whether the work has been stopped. */
type Attack = (node: TestBuild, poison: string) => Promise<string>;

const works = {
  read: {
    owner: "command lcs of user mallory",
    attack: (node, poison) => asMallory(node, ["LCS", poison, "other"]),
  },
  "dry run": {
    owner: "the dry run of command poison of user mallory",
    attack: (node, poison) => asMallory(node, ["POISON", poison, "none"]),
  },
  delivery: {
    owner: "the delivery of events for command psubscribe of user mallory",
    async attack(node, poison) {
      await node.eventually("CONFIG", "SET", "notify-keyspace-events", "KA");
      const writer = await node.client();
      // The first event is delivered inside the log entry.
      const write = () => Promise.all(writer.sendAll([1, 2].map((n) => ["SET", poison, `${n}`])));
      return asMallory(node, ["PSUBSCRIBE", `*${poison}`], write).finally(() => writer.close());
    },
  },
  index: {
    owner: "search index number 1",
    async attack(node, poison) {
      await node.eventually("HSET", poison, "t", "x");
      await asMallory(node, ["FT.CREATE", "bad", "PREFIX", "1", poison, "SCHEMA", "t", "TAG"]);
      return asMallory(node, ["FT.SEARCH", "bad", "*"]);
    },
  },
  job: {
    owner: "background job poison",
    async attack(node, poison) {
      await node.eventually("ACL", "SETUSER", poison);
      await until(() => node.output.includes('"job-suspended"'));
      return (await node.run("health")).output;
    },
  },
} satisfies Record<string, { owner: string; attack: Attack }>;
type Work = keyof typeof works;

async function prepare(node: TestBuild): Promise<void> {
  await node.eventually("ACL", "SETUSER", "mallory", "on", ">word", "~*", "&*", "+@all");
  await node.eventually("FT.CREATE", "good", "PREFIX", "1", "doc", "SCHEMA", "t", "TAG");
  await node.eventually("HSET", "doc", "t", "x");
  await node.eventually("SET", "kept", "1");
}

async function attackUntilStopped(node: TestBuild, work: Work, fault: string): Promise<void> {
  const stopped = /COMMAND_BLOCKED|SEARCH_INDEX_SUSPENDED|suspended a background job/;
  for (let attempt = 0; ; attempt++) {
    // The node may die between any two steps of an attempt.
    const reply = await works[work].attack(node, `poison-${fault}`).catch(String);
    if (stopped.test(reply)) return;
    expect(node.restarts, node.output).toBeLessThanOrEqual(2);
    expect(attempt, reply).toBeLessThan(50);
  }
}

async function requireHealed(node: TestBuild, work: Work): Promise<void> {
  expect(await node.eventually("GET", "kept")).toBe("1");
  expect(await node.eventually("FT.SEARCH", "good", "*", "NOCONTENT")).toEqual([1, "doc"]);
  const reports = () => node.output.match(/"work-crashed","detail":"[^:]*/g) ?? [];
  await until(() => node.restarts === 0 || reports().length > 0);
  for (const report of reports()) expect(report).toContain(works[work].owner);
  expect(node.output).not.toMatch(/entry-dropped|s3cr3t/);
  expect(node.restarts).toBeLessThanOrEqual(2);
}

type Case = [fault: string, work: Work, addon: "on" | "off"];
const someCases: Case[] = [
  ["heap", "read", "off"],
  ["segfault", "dry run", "on"],
  ["loop", "delivery", "on"],
  ["heap", "index", "on"],
  ["loop", "job", "off"],
  ["exception", "job", "on"],
];
const allCases = ["loop", "heap"].flatMap((fault) =>
  Object.keys(works).flatMap((work) => ["on", "off"].map((addon) => [fault, work, addon] as Case)),
);

test.each(sized(someCases, allCases))("%s in %s: heals (addon %s)", async (fault, work, addon) => {
  const environment = addon === "on" ? smallHeap : { ...smallHeap, STRONGROOM_NATIVE: "off" };
  const node = await new TestBuild(undefined, environment).startWith();
  await prepare(node);
  await attackUntilStopped(node, work, fault);
  await requireHealed(node, work);
  expect(node.restarts).toBe(2);
  expect((await node.stop()).status).toBe(0);
});

test.each(["read", "index"] as const)("a cluster heals after crashes in: %s", async (work) => {
  const etcd = await EtcdCluster.start();
  const nodes = await startThree(etcd);
  await prepare(nodes[0]);
  for (const node of nodes) await attackUntilStopped(node, work, "segfault");
  if (work === "index")
    await until(() => nodes.every(({ output }) => output.includes('"search-index-suspended"')));
  for (const node of nodes) await requireHealed(node, work);
  await Promise.all(nodes.map((node) => node.stop()));
  await etcd.stop();
});
