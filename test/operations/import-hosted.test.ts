// Goal: the data of a server that hides PSYNC arrives with all its changes, and the import never
// reports success if it may have missed one.
// Method: real servers whose ACL hides the commands that each hosted service hides.
// @module-tag redis8
// @module-tag valkey
// @module-tag redis

import { expect, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import { until } from "../../src/platform/testing/wait.ts";
import {
  ends,
  following,
  library,
  noDump,
  noStatistics,
  noTracking,
  notifying,
  say,
  startHosted,
  target,
  write,
} from "../support/import.ts";
import { compactValue, startNewerSource } from "../support/newer-redis.ts";
import type { Process } from "../support/server.ts";

const stream = (key: string): string[] => [
  ...[`XADD ${key} 1-1 a b`, `XADD ${key} 2-1 c d`, `XADD ${key} 3-1 e f`],
  ...[`XGROUP CREATE ${key} g 0`, `XREADGROUP GROUP g c COUNT 2 STREAMS ${key} >`],
];

/** Changes that one feed or both do not report. */
const silentChanges = [
  ...["XACK acked g 1-1", "XREADGROUP GROUP g d STREAMS read >", "XCLAIM claimed g d 0 2-1"],
  ...["XSETID raised 9-9", "XGROUP CREATE raised other 0", "XNACK released g FAIL IDS 1 2-1"],
];

const waitFor = (child: Process, text: string, count = 1) =>
  until(() => !child.alive || child.output.split(text).length > count);

const profiles = [
  ["redis8", "client tracking", "", []],
  ["valkey", "keyspace notifications", `${noTracking} ${noDump}`, notifying],
  ["redis", "client tracking", "", []],
  ["valkey", "client tracking", "", []],
  ["redis8", "client tracking", noDump, []],
  [
    "redis",
    "keyspace notifications",
    `${noTracking} ${noDump}`,
    ["--notify-keyspace-events", "KA"],
  ],
  ["redis8", "keyspace notifications", `${noTracking} ${noStatistics}`, notifying],
] as const;

test.each(profiles.slice(0, sized(2, profiles.length)))(
  "hosted import: %s moves through %s (%s)",
  async (peer, feed, rules, flags) => {
    const source = await startHosted(peer, rules, ...flags);
    await write(source, 1);
    await source.run(...["acked", "read", "claimed", "raised", "released"].flatMap(stream));
    await source.run("SET renamed 1", "SET moved 1", "SET kept 1 EX 9000", "PFADD counted a");
    const first = await following(source.url, "--flush", "--skip-unsupported");
    expect(first.output).toContain(`following changes through ${feed}`);
    await write(source, 2, /flush|swapdb|config/i);
    await source.run("RENAME renamed other", "MOVE moved 3", "PERSIST kept", "PFCOUNT counted");
    await source.run("HSETEX timed PXAT 4000000000000 FIELDS 1 a 1", "SET last 1");
    await expect.poll(() => say(target, "EXISTS last")).toBe(":1");
    await source.run(...silentChanges);
    await source.client.call("FUNCTION", "LOAD", library);
    await ends(0, source.url, "--finish", "--skip-unsupported");
    expect((await first.ended).status, first.output).toBe(0);
    expect(first.output).not.toContain("copied again");
    // The comparison by PSYNC shares no reading code with the import.
    await source.run("ACL SETUSER default +@all");
    expect(await ends(0, source.url, "--compare", "--method", "psync")).not.toContain("warning");
  },
);

test("hosted import: a writer prevents the cut-over, and the import keeps following", async () => {
  const source = await startHosted("redis8");
  await source.run(...stream("jobs"));
  const first = await following(source.url, "--flush");
  // No feed reports this command.
  const timer = source.repeat("XCLAIM jobs g c 0 1-1", 20);
  expect(await ends(1, source.url, "--finish")).toContain("IMPORT_SOURCE_CHANGES");
  clearInterval(timer);
  expect(first.alive).toBe(true);
  expect(await ends(0, source.url, "--finish", "--compare")).not.toContain("warning");
});

test("hosted import: after a gap in the feed, all keys are copied again", async () => {
  const source = await startHosted("redis8");
  await source.run("SET gone 1", "SET changed 1", "SELECT 2", "SET changed 2", "SELECT 0");
  const first = await following(source.url, "--flush");
  await source.run("MULTI", "CLIENT KILL TYPE pubsub", "DEL gone", "SET new 1", "EXEC");
  await waitFor(first, "follows the source", 2);
  await source.run("SWAPDB 0 2");
  await ends(0, source.url, "--finish", "--compare");
  expect(await say(target, "GET changed")).toBe("$1\r\n2");
});

test("hosted import: --check lists missing commands and changes nothing", async () => {
  const source = await startHosted("redis8");
  await source.run("ARSET array 0 x", "DEL array", "SET plain 1", "OBJECT IDLETIME plain");
  await say(target, "FLUSHALL");
  const output = await ends(1, source.url, "--check");
  expect(output).toMatch(/missing command: ARSET \(1 calls\).*each node needs.*_COMMANDS_MISSING/s);
  expect(output.match(/missing command/g)).toHaveLength(1);
  expect(output.match(/warning: .*/g)).toEqual([expect.stringContaining("OBJECT IDLETIME")]);
  expect(await say(target, "DBSIZE")).toBe(":0");
});

test("newer source: a replica follows it, and keeps its copy at an unknown encoding", async () => {
  const source = await startNewerSource();
  await source.run("HSET plain a 1");
  const first = await following(source.url, "--flush");
  const copy = "redis.call('restore', KEYS[2], 0, redis.call('dump', KEYS[1]))";
  await source.client.call("EVAL", copy, "2", "plain", "restored");
  await expect.poll(() => say(target, "HLEN restored")).toBe(":1");
  await source.run(`HSET plain b ${compactValue}`);
  await source.client.call("EVAL", copy, "2", "plain", "compact");
  expect((await first.ended).output).toMatch(/FORMAT_UNKNOWN.*a compact hash.*--method scan/);
  expect(await say(target, "HLEN restored")).toBe(":1");
});

test("newer source: an unknown encoding in its snapshot switches to SCAN", async () => {
  const source = await startNewerSource();
  await source.run("SET early 1 EX 9000", "SELECT 1", `HSET compact a ${compactValue}`);
  await say(target, "FLUSHALL");
  const switched = /switching to SCAN.*a compact hash/;
  expect(await ends(0, source.url, "--check")).toMatch(switched);
  expect(await ends(0, source.url, "--finish", "--compare")).toMatch(switched);
  const direct = `redis://127.0.0.1:${source.port}`;
  expect(await ends(0, direct, "--compare", "--method", "psync")).toContain("compared 2 keys");
});
