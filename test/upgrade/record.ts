/**
 * `npm run level:record` writes the stored log of this build's newest feature level. The log of a
 * released level must never be written again.
 * @module
 */
import { writeFileSync } from "node:fs";
import { thisBuild } from "../../src/base/feature-level.ts";
import { fresh } from "../../src/node/testing/harness.ts";
import { MemoryDisk } from "../../src/platform/testing/memory-disk.ts";
import { scriptCommands } from "../differential/generate/scripts.ts";
import { Words } from "../differential/generate/words.ts";
import { randomCommand } from "../differential/generator.ts";
import { Choices } from "../differential/random.ts";
import { queuesMs, useQueues } from "./queues.ts";
import { pack, pathOf, serve } from "./stored-log.ts";

const count = 12_000;
/**
 * Number of commands that share a database. A command that empties it then hides only a few others.
 */
const perDatabase = count / 16;
const choices = new Choices(thisBuild.levelMax);
const scripts = scriptCommands(() => randomCommand(choices));

function next(): Buffer[] {
  if (!choices.once(5)) return randomCommand(choices);
  const words = choices.of(scripts)(new Words(choices));
  return words.map((word) => Buffer.from(word as string, "latin1"));
}

const disk = new MemoryDisk();
let earlierMs = queuesMs;
const { test, node, client, digests, close } = await serve(disk, () => earlierMs);
await node.keys.raiseLevel(fresh(), thisBuild.levelMax);
await useQueues(test, choices, (ms) => {
  earlierMs -= ms;
});
for (let db = 0; db * perDatabase < count; db++) {
  const batch = choices.list(perDatabase, next).filter((words) => !/flushall/i.test(`${words}`));
  await Promise.all([["SELECT", `${db}`], ...batch].map((words) => client.send(...words)));
}
const stored = { ...(await digests()), disk: disk.fork({ kind: "kept" }) };
writeFileSync(pathOf(thisBuild.levelMax), pack(stored));
await close();
console.log(`recorded level ${thisBuild.levelMax}, digest ${stored.digest}`);
