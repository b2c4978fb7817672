/**
 * `npm run level:record` writes the stored logs of this build's newest feature level, unless a
 * release has frozen that level.
 * @module
 */

import { deepStrictEqual, notDeepStrictEqual } from "node:assert";
import { thisBuild } from "../../src/base/feature-level.ts";
import { openTestNode, type TestNode } from "../../src/node/testing/harness.ts";
import { MemoryDisk } from "../../src/platform/testing/memory-disk.ts";
import { Databases } from "../../src/state/keyspace/databases.ts";
import { scriptCommands } from "../differential/generate/scripts.ts";
import { Words } from "../differential/generate/words.ts";
import { randomCommand } from "../differential/generator.ts";
import { Choices } from "../differential/random.ts";
import { connect, withoutFlushes } from "./connect.ts";
import { conversationDatabase, conversations, converse, definitions } from "./conversations.ts";
import { examples } from "./examples.ts";
import { filesAfterKill } from "./files.ts";
import { levelFiles, refuseFrozen, writeRecording } from "./frozen.ts";
import { queuesMs, useQueues } from "./queues.ts";
import { specialMs, useSpecialCases } from "./special/index.ts";
import { commandsAt, digestsOf, RecordingClock, replay, type StoredLog } from "./stored-log.ts";

const level = thisBuild.levelMax;
const [ordinaryFile, specialFile] = levelFiles(level);
refuseFrozen(ordinaryFile, "To change behavior, add a feature level (see docs/development).");

/**
 * Number of commands that share a database. A command that empties it then hides only a few others.
 */
const perDatabase = 500;
const randomConversations = 10;
const perConversation = 200;
const choices = new Choices(level);
const scripts = scriptCommands(() => randomCommand(choices));

function next(): Buffer[] {
  if (!choices.once(5)) return randomCommand(choices);
  const words = choices.of(scripts)(new Words(choices));
  return words.map((word) => Buffer.from(word as string, "latin1"));
}

async function useOrdinaryCases(test: TestNode, c: Choices, pass: (ms: number) => void) {
  await useQueues(test, c, pass);
  await using client = await connect(test);
  for (let db = 0; db < conversationDatabase; db++) {
    const batch = choices.list(perDatabase, next).filter((words) => !/flushall/i.test(`${words}`));
    await Promise.all([["SELECT", `${db}`], ...batch].map((words) => client.send(...words)));
  }
  for (const commands of conversations()) await converse(client, 2, commands);
  for (let n = 0; n < randomConversations; n++) {
    const commands = choices.list(perConversation, () => randomCommand(choices));
    await converse(client, 3, commands);
  }
  await client.call("SELECT", 0);
  for (const words of definitions) await client.call(...words);
}

async function record(file: string, use: typeof useOrdinaryCases, spanMs: number) {
  const disk = new MemoryDisk();
  const clock = new RecordingClock();
  clock.earlierMs = spanMs;
  const test = await openTestNode(disk, withoutFlushes, clock);
  await use(test, choices, (ms) => {
    clock.earlierMs -= ms;
  });
  clock.stop();
  // A replay ends at the time of the last entry.
  await test.run("SET", "last", "");
  const digests = await digestsOf(test);
  const files = filesAfterKill(disk);
  await test.node.close();

  const { costs, replies, ...replayed } = await replay(files);
  deepStrictEqual(replayed.digests, digests, "the replay differs from the original run");
  const stored: StoredLog = { files, digests, costs, replies, commands: commandsAt(level) };
  writeRecording(file, stored);
  console.log(`recorded ${file}: ${costs.length} entries, digest ${digests.data}`);
  return stored;
}

/** Replays the log without each feature in turn, which must change a reply or a cost. */
async function requireFeatures({ files, costs, replies }: StoredLog): Promise<void> {
  const { has } = Databases.prototype;
  for (const { feature } of examples.filter(({ isRead }) => !isRead)) {
    Databases.prototype.has = (asked) => asked !== feature;
    const other = await replay(files);
    notDeepStrictEqual([other.costs, other.replies], [costs, replies], `no entry uses ${feature}`);
  }
  Databases.prototype.has = has;
}

await record(ordinaryFile, useOrdinaryCases, queuesMs);
const special = await record(specialFile, useSpecialCases, specialMs);
await requireFeatures(special);
