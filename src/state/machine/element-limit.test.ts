// Goal: no command overflows the element count of a collection, and a full one can be drained.
// Method: a page in the middle of a real tree claims billions of elements, which nothing reads.
// @module-tag slow

import { describe, expect, test } from "vitest";
import { nativeEntries } from "../../platform/native/entries.ts";
import type { Args } from "../commands/args.ts";
import type { CommandSpec } from "../commands/command.ts";
import { configureQueue } from "../commands/queues/configure.ts";
import { Queue } from "../commands/queues/queue.ts";
import { receiveMessages } from "../commands/queues/receive.ts";
import { sendMessages } from "../commands/queues/send.ts";
import { startMove } from "../commands/queues/start-move.ts";
import { stepMove } from "../commands/queues/step-move.ts";
import { elementsMax, groupRecordsMax } from "../keyspace/element-limit.ts";
import type { Collection } from "../keyspace/pages/collection.ts";
import { childCountOffset, headerBytes, innerSlotBytes } from "../keyspace/pages/page/layout.ts";
import { openOrNew } from "../keyspace/streams/stream.ts";
import { command, Rig } from "./testing/rig.ts";

const full = expect.stringContaining("[COLLECTION_FULL]");

const run = (rig: Rig, ...lines: string[]): string[] =>
  rig.replies(1, ...lines.map((line) => command(0, ...(line.split(" ") as [string]))));

function applying<Result>({ databases }: Rig, work: () => Result): Result {
  const outer = databases.execution.enter("apply", 1);
  try {
    databases.beginCommand(false);
    return work();
  } finally {
    databases.execution.leave(outer);
  }
}

function inflate(view: object, count: number): void {
  const collection: Collection = Reflect.get(view, "collection");
  const { store, tree } = collection;
  const top = store.find(tree.top);
  store.beforeUpdate(top);
  store.open(top);
  const at = store.start + headerBytes + 4 * innerSlotBytes + childCountOffset;
  store.view.setUint32(at, store.view.getUint32(at) + count - tree.count);
  tree.count = count;
  tree.path.end();
  collection.save(tree);
}

const types = {
  list: {
    add: "rpush k element-N",
    others: [
      "lpush k a",
      "lpushx k a",
      "rpushx k a",
      "linsert k before element-1 a",
      "lmove list k left left",
      "rpoplpush list k",
      `blmove list k left left 0 ${"\0".repeat(8)}`,
    ],
    remove: "lmove k other right left",
  },
  set: { add: "sadd k element-N", others: ["smove set k a"], remove: "smove k other element-1" },
  sortedSet: {
    add: "zadd k N element-N",
    others: ["zincrby k 1 a", "geoadd k 1 1 a"],
    remove: "zpopmin k",
  },
  hash: {
    add: "hset k field-N v",
    others: [
      "hmset k a v",
      "hsetnx k a v",
      "hincrby k a 1",
      "hincrbyfloat k a 1",
      "hsetex k ex 9 fields 1 a v",
    ],
    remove: "hdel k field-1",
  },
  stream: { add: "xadd k N f v", others: ["xidmprecord k p i 1"], remove: "xdel k 1" },
};
type Type = keyof typeof types;
const key = Buffer.from("k");
const adding = (type: Type, n: number): string => types[type].add.replaceAll("N", String(n));

function rigWith(type: Type, count: number, rig = new Rig()): Rig {
  rig.resident.holds = "all";
  run(rig, "rpush list a", "sadd set a");
  for (let n = 1; n <= 850; n++) run(rig, adding(type, n));
  applying(rig, () => inflate(rig.databases.database(0)[type](key), count));
  return rig;
}

for (const hasAddon of [false, true])
  describe(hasAddon ? "with the addon" : "without the addon", {
    tags: hasAddon ? "addon" : [],
  }, () => {
    test.each(Object.keys(types) as Type[])("a full %s grows only after a removal", (type) => {
      const rig = rigWith(type, elementsMax - 1, new Rig(1, hasAddon ? nativeEntries : null));
      const length = () => applying(rig, () => rig.databases.database(0)[type](key).length);
      const { others, remove } = types[type];
      run(rig, adding(type, 901));
      const more = Array.from({ length: 20 }, (_, n) => adding(type, 902 + n)).concat(others);
      expect(run(rig, ...more)).toEqual(more.map(() => full));
      expect(length()).toBe(elementsMax);
      expect(run(rig, "lpop list", "spop set")).toEqual(['"a"', '"a"']);
      run(rig, remove);
      expect(length()).toBe(elementsMax - 1);
      run(rig, adding(type, 930));
      expect(length()).toBe(elementsMax);
    });
  });

test("a group can drain a full stream, up to a limit of its own", () => {
  const rig = new Rig();
  for (let n = 1; n <= 850; n++) run(rig, adding("stream", n));
  const fill = (count: number): void =>
    applying(rig, () => {
      const stream = openOrNew(rig.databases.database(0).stream(key));
      stream.header.length += count - stream.records.length;
      stream.save();
      inflate(stream.records, count);
    });
  fill(elementsMax);
  const read = "xreadgroup group g c count 1 streams k >";
  expect(run(rig, "xgroup|create k g 0", read)).toEqual(["OK", '[["k" [["1-0" ["f" "v"]]]]]']);
  fill(groupRecordsMax);
  const more = [
    read,
    "xgroup|create k h 0",
    "xgroup|createconsumer k g d",
    "xclaim k g c 0 2 force lastid 5",
    "xautoclaim k g d 0 0",
    "xnack k g fail ids 1 2 force",
  ];
  expect(run(rig, ...more)).toEqual(more.map(() => full));
  expect(run(rig, "xack k g 1", read)).toEqual(["1", '[["k" [["2-0" ["f" "v"]]]]]']);
});

test("a full queue takes no messages, and those meant for it stay where they are", () => {
  const rig = new Rig();
  const write = <Given extends unknown[]>(
    one: { spec: CommandSpec; args(...given: Given): Args },
    ...given: Given
  ): string => {
    const all = one.args(...given);
    const args = Array.from({ length: all.count }, (_, n) => all.bytes(n));
    return rig.replies(1, { code: one.spec.code, database: 0, args })[0];
  };
  const id = "0".repeat(32);
  const message = { id, delayMs: 0, group: "", token: "", content: Buffer.alloc(200) };
  const settings = { from: Buffer.alloc(0), to: Buffer.from("{}"), retentionMs: 1, target: "" };
  for (const name of ["full", "jobs"]) write(configureQueue, name, settings);
  write(sendMessages, "full", {}, Array(100).fill(message));
  write(sendMessages, "jobs", {}, [message]);
  const queue = (name: string) => new Queue(rig.databases.internal, name);
  applying(rig, () => inflate(queue("full").tree, elementsMax));
  expect(write(sendMessages, "full", {}, [message])).toEqual(full);
  const redrive = { target: "full", receivesMax: 1, attempt: "" };
  for (let n = 0; n < 3; n++)
    write(receiveMessages, "jobs", { countMax: 1, visibilityMs: 0, retentionMs: 1, ...redrive });
  expect(write(startMove, "jobs", { id, destination: "full", rate: 0 })).toBe("1");
  write(stepMove, "jobs", {}, [{ id }]);
  applying(rig, () => {
    expect(queue("jobs").counts.visible).toBe(1);
    expect(queue("full").tree.length).toBe(elementsMax);
  });
});

test("a change that no command has checked fails instead of wrapping the count", () => {
  const rig = rigWith("set", 2 ** 32 - 1);
  const add = () => rig.databases.database(0).set(key).add(key);
  expect(() => applying(rig, add)).toThrow("requireRoom");
});

test("feature level 2 has no limit", () => {
  const rig = rigWith("list", elementsMax);
  Reflect.set(rig.databases.control, "featureLevel", 2);
  expect(run(rig, "rpush k a")).toEqual([String(elementsMax + 1)]);
});
