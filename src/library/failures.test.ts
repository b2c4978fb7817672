// Goal: no failure in the background ends the application. The database closes itself instead, and
// keeps all acknowledged writes. The test runner fails on any uncaught error.
// @module-tag virtual-time
import { afterEach, expect, test, vi } from "vitest";
import { noAudit } from "../audit/event.ts";
import type { StrongroomError } from "../base/errors.ts";
import { Strongroom } from "../index.ts";
import { replicaOf } from "../node/restore/testing/rig.ts";
import { openTestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { pause, until } from "../platform/testing/wait.ts";
import type { Replica } from "../replica/replica.ts";
import { LibraryClient } from "./client.ts";
import { watchFailures } from "./failures.ts";

afterEach(() => vi.restoreAllMocks());

async function opened(disk: MemoryDisk) {
  const warnings = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const { deps, ending } = watchFailures();
  const started = await openTestNode(disk, {}, deps);
  const client = new LibraryClient(started.node, noAudit, { who: "test", from: "library" });
  const db = new Strongroom(started.node, client, null, ending);
  const failures: StrongroomError[] = [];
  db.on("failed", (error) => failures.push(error));
  return { db, failures, warnings, replica: replicaOf(started) };
}

function bug(): never {
  throw new TypeError("a message with a secret");
}

test.each<[string, (replica: Replica, disk: MemoryDisk) => unknown]>([
  ["the check of free space", (_, disk) => vi.spyOn(disk, "freeBytes").mockImplementation(bug)],
  ["a job", ({ jobs }) => jobs.whileServing("faulty", {}, async () => bug())],
])("failures: an error in %s closes only the database", async (_, provoke) => {
  const disk = new MemoryDisk();
  const { db, failures, warnings, replica } = await opened(disk);
  await db.execute("SET", "k", "v");
  await pause(1000);
  expect(failures).toEqual([]);
  provoke(replica, disk);
  await until(() => failures.length > 0);
  expect(failures[0].code).toBe("NODE_HALTED");
  await expect(db.execute("GET", "k")).rejects.toBe(failures[0]);
  expect(warnings.mock.calls.join()).toContain("[halted]");
  expect(failures[0].message + warnings.mock.calls.join()).not.toContain("secret");
  vi.restoreAllMocks();
  const again = await opened(disk);
  expect(await again.db.execute("GET", "k")).toBe("v");
  await again.db.close();
});

test("failures: an ordinary alarm is a warning, and the database stays open", async () => {
  const { db, failures, warnings, replica } = await opened(new MemoryDisk());
  await pause(1000);
  expect(warnings).not.toHaveBeenCalled();
  replica.node.alarm("backup-failed", "no answer");
  await pause(1000);
  expect(warnings.mock.calls[0][0]).toContain("no answer [backup-failed]");
  expect([await db.execute("SET", "k", "v"), failures]).toEqual(["OK", []]);
  await db.close();
});
