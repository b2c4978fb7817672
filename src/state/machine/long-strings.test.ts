// Goal: a command on a long string costs only the part that it uses, and replicas agree on it.
// Method: count the records that commands load and change. Random commands run on a machine that
// keeps everything in memory, and on one that evicts and flushes all the time.
// @module-tag slow
import { expect, test, vi } from "vitest";
import { longStringCommands } from "../../../test/differential/generate/long-strings.ts";
import { Words } from "../../../test/differential/generate/words.ts";
import { Choices } from "../../../test/differential/random.ts";
import { sized } from "../../platform/testing/sized.ts";
import { Args } from "../commands/args.ts";
import { type CommandSpec, isWrite } from "../commands/command.ts";
import { runCommand } from "../commands/dispatch.ts";
import { commandNamed } from "../commands/table.ts";
import { ResidentSubject } from "../commands/testing/resident.ts";
import { chunkBytes, shortStringBytesMax } from "../keyspace/pages/chunks.ts";
import { discardReply } from "./discard.ts";
import { Restless, storageSteps } from "./testing/restless.ts";
import { command, Rig } from "./testing/rig.ts";

function run(subject: ResidentSubject, name: string, ...words: (string | Buffer)[]) {
  const { keyspace } = subject;
  subject.nextEntry();
  const context = { keyspace, db: keyspace.database(0) };
  return runCommand(commandNamed(name) as CommandSpec, context, Args.of(...words), discardReply);
}

test.each([
  ...["exists k", "ttl k", "type k", "strlen k", "object encoding k", "expire k 100", "del k"],
  ...["rename k other", "set k short", "setnx k v", "delex k ifeq v", "incr k", "pfcount k"],
  ...["getbit k 9000000", "setbit k 9000000 0", "setbit k 4294967295 1", "append k more"],
  ...["getrange k 70000 70100", "setrange k 70000 text", "bitfield k incrby u16 9000000 1"],
  ...["bitcount k -100 -1", "bitpos k 1", "bitpos k 0 500 600", "incrbyfloat k 1"],
])("long strings: %s uses at most two chunks", (line) => {
  const subject = new ResidentSubject();
  run(subject, "set", "k", Buffer.alloc(60 * chunkBytes + 600, 255));
  subject.unload();
  const [name, ...words] = line.split(" ");
  expect(run(subject, name, ...words) ?? "").not.toMatch(/arguments|syntax/);
  expect(subject.resident.bytes).toBeLessThan(2.2 * chunkBytes);
  expect(subject.resident.dirtyBytes).toBeLessThan(1.1 * chunkBytes);
});

test.each([
  ...["hstrlen h long", "hexists t long", "hkeys h", "hkeys t", "hrandfield h -9", "hget h a"],
  ...["hscan h 0 novalues", "hscan t 0 match a", "hdel h long", "hset h long v", "hlen t"],
  ...["lpos l c", "lrem l 0 c", "linsert l before b c", "object encoding l", "lindex l 2"],
  ...["xclaim x g other 0 1-1 justid", "xautoclaim x g other 0 0 justid", "xack x g 1-1"],
])("long elements: %s does not load one", (line) => {
  const subject = new ResidentSubject();
  const long = Buffer.alloc(100_000, 1);
  for (const key of "ht") run(subject, "hset", key, "a", "1", "long", long);
  run(subject, "hexpire", "t", "100", "fields", "1", "a");
  run(subject, "rpush", "l", "a", long, "b");
  run(subject, "xadd", "x", "1-1", "f", long);
  run(subject, "xgroup", "create", "x", "g", "0");
  run(subject, "xreadgroup", "group", "g", "me", "streams", "x", ">");
  subject.unload();
  const load = vi.spyOn(subject.shelf, "load");
  const [name, ...words] = line.split(" ");
  expect(run(subject, name, ...words)).toBe(null);
  const lengths = load.mock.results.map(({ value }) => value?.valueEnd ?? 0);
  expect(Math.max(...lengths)).toBeLessThan(long.length);
});

test.each(["exists", "touch", "mget", "del", "bitop or to", "pfcount", "msetnx"])(
  "many keys: %s stays within the limit of the memory",
  (line) => {
    const subject = new ResidentSubject();
    const keys = Array.from({ length: 40 }, (_, n) => `k${n}`);
    const hyperLogLog = Buffer.concat([Buffer.from("HYLL"), Buffer.alloc(12_300)]);
    const lengths = [shortStringBytesMax, 3 * chunkBytes];
    for (const [n, key] of keys.entries())
      run(subject, "set", key, line === "pfcount" ? hyperLogLog : Buffer.alloc(lengths[n % 2]));
    subject.unload();
    subject.keyspace.fullBytes = subject.resident.pages.keptBytesMax = 50_000;
    const [name, ...words] = line.split(" ");
    expect(run(subject, name, ...words, ...keys)).toBe(null);
    expect(subject.resident.bytes - subject.resident.dirtyBytes).toBeLessThan(150_000);
  },
);

test("long strings: replies, costs and data do not depend on evictions and flushes", () => {
  const choices = new Choices(1);
  const calm = new Rig();
  const restless = new Restless();
  for (let left = sized(150, 5000); left > 0; left--) {
    const writes = choices
      .list(5, () => choices.of(longStringCommands)(new Words(choices)))
      .filter(([name]) => isWrite(commandNamed(name as string)))
      .map(([name, ...words]) => command(0, name as string, ...words));
    if (writes.length === 0) continue;
    const [expected, found] = [calm, restless.rig].map((rig) => {
      const replies = rig.replies(1, ...writes);
      return `${rig.machine.budget.used} ${replies}`;
    });
    expect(found === expected).toBe(true);
    for (let n = 0; n < 3; n++) restless.step(choices.of(storageSteps), true);
  }
  expect(restless.rig.hash()).toBe(calm.hash());
});
