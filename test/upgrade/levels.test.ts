// Goal: this build applies the log of each feature level with the same result as the build that
// wrote it. If this fails for a frozen level, the change needs a new level (docs/development).
// Method: a stored log of commands, scripts and writes to queues, with its digests and costs.
import { expect, onTestFinished, test } from "vitest";
import { thisBuild } from "../../src/base/feature-level.ts";
import { fresh, openTestNode } from "../../src/node/testing/harness.ts";
import { MemoryDisk } from "../../src/platform/testing/memory-disk.ts";
import { pause } from "../../src/platform/testing/wait.ts";
import { Server } from "../support/server.ts";
import { connect, withoutFlushes } from "./connect.ts";
import { examples, resultAt, runExample, writeOnlyUser } from "./examples.ts";
import { checksumOf, frozenFiles, levelFiles, readRecording } from "./frozen.ts";
import { commandsAt, RecordingClock, replay, type StoredLog } from "./stored-log.ts";

const { levelMax } = thisBuild;
// Every 1.x version supports all levels from 1, so `levelMin` is deliberately not consulted.
const levels = Array.from({ length: levelMax }, (_, n) => n + 1);
const logs = levels.flatMap((level) => levelFiles(level).map((file) => [file, level] as const));

test.each(logs)("levels: the stored log %s gives the same results", async (file, level) => {
  const stored = readRecording<StoredLog>(file);
  const { status, digests, costs, replies } = await replay(stored.files);
  expect(status).toMatchObject({ state: "serving", featureLevel: level });
  expect(digests.data).not.toMatch(/^0+$/);
  if (stored.replies !== undefined) expect(replies).toEqual(stored.replies);
  expect(digests).toEqual(stored.digests);
  expect(costs).toEqual(stored.costs);
  expect(commandsAt(level)).toEqual(stored.commands);
});

test("levels: no frozen recording has changed", () => {
  const frozen = frozenFiles();
  expect([...frozen.keys()]).toEqual(expect.arrayContaining(levelFiles(1)));
  expect(new Map([...frozen.keys()].map((name) => [name, checksumOf(name)]))).toEqual(frozen);
});

test("levels: upgrade shows the levels of a node, and is safe to repeat", async () => {
  const server = await new Server().start();
  await server.run("upgrade");
  const { status, output } = await server.run("upgrade");
  expect(status).toBe(0);
  expect(output).toContain(`level ${levelMax} is the newest one`);
  await server.stop();
});

test("levels: each example keeps its earlier result until its level is reached", async () => {
  const build = { ...thisBuild, initialLevel: 1 };
  const opened = await openTestNode(new MemoryDisk(), withoutFlushes, { build });
  onTestFinished(() => opened.node.close());
  await using client = await connect(opened);
  await client.call("ACL", "SETUSER", ...writeOnlyUser, "nopass");
  for (const level of levels) {
    await opened.node.keys.raiseLevel(fresh(), level);
    for (const example of examples) {
      const { feature } = example;
      const result = expect.poll(() => runExample(client, example, feature), { message: feature });
      await result.toMatch(resultAt(level, example));
    }
  }
});

test("levels: the time of a replay does not depend on how long it takes", async () => {
  const opened = await openTestNode(new MemoryDisk(), withoutFlushes, new RecordingClock().stop());
  onTestFinished(() => opened.node.close());
  await opened.run("SET", "key", "value", "PX", "5");
  await pause(20);
  expect(await opened.run("PTTL", "key")).toBe(":5\r\n");
});
