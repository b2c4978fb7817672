// Goal: while slots move between two groups, every acknowledged write is in exactly one group,
// once, and no refused write appears, whenever and however often the leaders of both groups change.
// Method: clients append unique tokens to lists. Meanwhile slots move back and forth, the test ends
// leaderships and kills nodes, and requests between the groups are lost, answered in vain or
// executed a second time much later. All of this follows a seeded sequence.
// @module-tag virtual-time
// @module-tag slow

import { expect, test } from "vitest";
import { isStrongroomError, StrongroomError } from "../../../base/errors.ts";
import { allSlots, parseSlots, slotCount, union } from "../../../base/slots.ts";
import { corruptValue } from "../../../node/testing/corruption.ts";
import type { TestNode } from "../../../node/testing/harness.ts";
import { chooser } from "../../../platform/testing/chooser.ts";
import { sized } from "../../../platform/testing/sized.ts";
import { pause, until } from "../../../platform/testing/wait.ts";
import { ReplicaJobs } from "../../../replica/jobs.ts";
import type { Replica } from "../../../replica/replica.ts";
import { slotOf } from "../../../state/commands/slot.ts";
import { CommandError } from "../../../state/keyspace/errors.ts";
import { defaultPolicy } from "../../../state/keyspace/resident/access.ts";
import type { SlotTable } from "../../../state/keyspace/slots/state.ts";
import { type Fate, push } from "../../testing/clients.ts";
import { closeAll, leaderOf, TestCluster } from "../../testing/nodes.ts";
import type { GroupCalls } from "./group-calls.ts";
import { SlotMigrations } from "./slot-migrations.ts";

const lists = Array.from({ length: 12 }, (_, n) => `list${n}`);
const { signal } = new AbortController();

interface Member extends TestNode {
  readonly migrations: SlotMigrations;
  readonly jobs: ReplicaJobs;
  /** True while the clients of this node have to wait. */
  held: boolean;
}

class Group {
  readonly cluster = new TestCluster();
  readonly names = ["a", "b"];
  members: Member[] = [];
  options = {};
  /** Resolves when this group knows the new owner of moved slots. */
  known = Promise.resolve();
  private readonly number: number;
  private readonly call: GroupCalls["call"];

  constructor(number: number, call: GroupCalls["call"]) {
    this.number = number;
    this.call = call;
  }

  async open(name: string): Promise<Member> {
    const opened = await this.cluster.open(name, this.options);
    const { replica } = opened.node as unknown as { replica: Replica };
    const migrations = new SlotMigrations(replica, {
      isEncrypted: async () => true,
      own: this.number,
      call: this.call,
      isKnown: () => this.known,
    });
    const jobs = new ReplicaJobs(replica.node, replica.state);
    migrations.addJobs(jobs);
    const member: Member = { ...opened, migrations, jobs, held: false };
    const hold = () => {
      member.held = true;
      return () => {
        member.held = false;
      };
    };
    replica.engine.attach({ hold });
    return member;
  }

  async start(): Promise<void> {
    this.members = await Promise.all(this.names.map((name) => this.open(name)));
  }

  get leader(): Member | undefined {
    return this.members.find(({ node }) => node.cluster?.leads === true);
  }

  /** The node that accepts writes for this slot now. */
  serves(slot: number): Member | undefined {
    const { leader } = this;
    return leader?.held === false && leader.node.engine.slots.table?.[slot] === 1
      ? leader
      : undefined;
  }

  tick(): void {
    this.leader?.jobs.tick();
  }

  async disturb(random: () => number): Promise<void> {
    if (random() < 0.6) this.cluster.depose();
    else {
      const at = Math.floor(random() * this.names.length);
      await this.cluster.kill(this.members[at]);
      this.members[at] = await this.open(this.names[at]);
    }
  }
}

/** Moves slots. @returns true if the leader has seen the end of the move. */
async function carryOut(leader: Member | undefined, to: number, slots: SlotTable) {
  try {
    await leader?.migrations.begin(to, slots);
  } catch (error) {
    if (!isStrongroomError(error) && !(error instanceof CommandError)) throw error;
  }
  await leader?.migrations.running;
  return (
    leader?.node.engine.slots.table?.some((owned, slot) => owned + (slots[slot] ?? 0) > 1) === false
  );
}

for (const seed of sized([1], [1, 2]))
  test(`slots: migrations lose and double no write, seed ${seed}`, { tags: "slow" }, async () => {
    const random = chooser(seed);
    const call: GroupCalls["call"] = async (number, { run }, request) => {
      const { leader } = groups[number];
      const luck = random();
      if (leader === undefined || luck < 0.01) throw new StrongroomError("PEER_UNREACHABLE");
      const reply = await run(leader.migrations, request, signal);
      const again = async (): Promise<void> => {
        const next = groups[number].leader;
        if (next !== undefined) await run(next.migrations, request, signal).catch(() => {});
      };
      if (luck > 0.9) setTimeout(again, random() * 300);
      if (luck > 0.98) throw new StrongroomError("PEER_UNREACHABLE", "the reply was lost");
      return reply;
    };
    const groups = [new Group(0, call), new Group(1, call)] as const;
    await Promise.all(groups.map((group) => group.start()));
    for (const [n, to] of [allSlots, "none"].entries()) {
      const { node } = await leaderOf(groups[n].members);
      await node.engine.slots.change([{ name: "owned", from: "", to }]);
    }
    const ticks = setInterval(() => {
      for (const group of groups) group.tick();
    }, 20);
    const fates = new Map<string, Fate>();
    let ends = false;
    const client = async (id: number): Promise<void> => {
      for (let n = 0; !ends; n++) {
        const list = lists[Math.floor(random() * lists.length)];
        const slot = slotOf(Buffer.from(list));
        const member = groups[0].serves(slot) ?? groups[1].serves(slot);
        const token = `${id}-${n}`;
        if (member !== undefined) fates.set(token, await push(member, list, token));
        await pause(1);
      }
    };
    const clients = Array.from({ length: 6 }, (_, id) => client(id));
    let moved = 0;
    for (let round = 0; round < 24; round++) {
      const from = round % 2;
      const slots = parseSlots(round % 3 === 0 ? allSlots : "0-9000");
      const owned = groups[from]?.leader?.node.engine.slots.table;
      const wanted = slots.map((flag, slot) => flag & (owned?.[slot] ?? 0));
      const done = carryOut(groups[from]?.leader, 1 - from, wanted);
      if (round % 4 > 0) {
        await pause(random() * 120);
        await groups[Math.floor(random() * 2)].disturb(random);
      }
      if ((await Promise.race([done, pause(2000)])) === true) moved++;
    }
    ends = true;
    await Promise.all(clients);
    const rows = (group: Group) => group.leader?.node.engine.slots.rows;
    const isSettled = (group: Group): boolean =>
      rows(group)?.has("leftover") === false && /^\d+ ended|^$/.test(rows(group)?.get("out") ?? "");
    await until(() => groups.every(isSettled));
    clearInterval(ticks);

    const leaders = groups.map(({ leader }) => leader as Member);
    const tables = leaders.map(({ node }) => node.engine.slots.table as Uint8Array);
    const [one, other] = tables as [Uint8Array, Uint8Array];
    expect(union(one, other).reduce((sum, flag) => sum + flag, 0)).toBe(slotCount);
    expect(one.some((flag, slot) => flag === 1 && other[slot] === 1)).toBe(false);
    const found = new Map<string, number>();
    for (const list of lists)
      for (const [n, leader] of leaders.entries()) {
        const tokens = (await leader.run("lrange", list, "0", "-1")).match(/\d+-\d+/g) ?? [];
        if (tables[n]?.[slotOf(Buffer.from(list))] === 0)
          expect([list, tokens]).toEqual([list, []]);
        for (const token of tokens) found.set(token, (found.get(token) ?? 0) + 1);
      }
    const wrong = [...fates].filter(([token, fate]) => {
      const count = found.get(token) ?? 0;
      return fate === "open" ? count > 1 : count !== (fate === "applied" ? 1 : 0);
    });
    expect(wrong).toEqual([]);
    expect(fates.size).toBeGreaterThan(100);
    expect(moved).toBeGreaterThan(3);
    await closeAll(groups.flatMap(({ members }) => members));
  });

/** Carries a call from the source to the target. `deliver` runs it there. */
type Link = <Result>(name: string, deliver: () => Promise<Result>) => Promise<Result>;

/** The source owns all slots. The keys `b` and `{b}…` are in slot 3300. */
async function twoGroups(link: Link = (_, deliver) => deliver(), targetOptions = {}) {
  const target = new Group(1, () => Promise.reject(new StrongroomError("PEER_UNREACHABLE")));
  target.options = targetOptions;
  const source = new Group(0, (_, { name, run }, request) =>
    link(name, async () => {
      if (target.leader === undefined) throw new StrongroomError("CLUSTER_NO_LEADER");
      return run(target.leader.migrations, request, signal);
    }),
  );
  for (const [group, to] of [[source, allSlots] as const, [target, "none"] as const]) {
    await group.start();
    const { node } = await leaderOf(group.members);
    await node.engine.slots.change([{ name: "owned", from: "", to }]);
  }
  const leader = source.leader as Member;
  return {
    source,
    target,
    leader,
    /** @returns the source's row, which has the reason for a failure. */
    async migrate(slots = "3300", compares = false) {
      await leader.migrations.begin(1, parseSlots(slots), compares);
      await leader.migrations.running;
      return leader.node.engine.slots.rows.get("out");
    },
    [Symbol.asyncDispose]: () => closeAll([...source.members, ...target.members]),
  };
}

const pairsOf = (length: number, value: string, prefix = "{b}"): string[] =>
  Array.from({ length }, (_, n) => [`${prefix}${n}`, value]).flat();

test("slots: the source deletes no key before it has redirected its blocked clients", async () => {
  await using groups = await twoGroups();
  const { source, leader } = groups;
  await leader.run("xgroup", "create", "b", "g", "$", "mkstream");
  const known = Promise.withResolvers<void>();
  source.known = known.promise;
  await leader.migrations.begin(1, parseSlots("3300"));
  await until(() => leader.node.engine.slots.rows.has("leftover"));
  source.tick();
  await pause(100);
  expect([leader.held, await leader.run("dbsize")]).toEqual([true, ":1\r\n"]);
  known.resolve();
  await leader.migrations.running;
  source.tick();
  await until(async () => (await leader.run("dbsize")) === ":0\r\n");
});

test("slots: a migrated key is deleted even if the leader's record is corrupted", async () => {
  await using groups = await twoGroups();
  const { source, leader } = groups;
  await leader.run("set", "b", "v".repeat(5000));
  await groups.migrate();
  // After a restart, the record is no longer in memory.
  await closeAll(source.members);
  const corrupted = await source.open("a");
  source.members = [corrupted, await source.open("b")];
  expect(await leaderOf(source.members)).toBe(corrupted);
  expect(corruptValue(source.cluster.disks.get("a") ?? expect.unreachable(), 5000)).toBe(1);
  await until(() => {
    source.tick();
    return source.leader?.node.engine.slots.rows.has("leftover") === false;
  });
  await until(() => corrupted.alarms.some((alarm) => alarm.startsWith("store-repaired")));
  expect(await source.members[1].run("dbsize")).toBe(":0\r\n");
});

test.for([
  ["succeeds if the backlog of changes shrinks", 1, / ended .*3300 ?$/],
  ["ends if the keys keep changing", Infinity, /changing too fast/],
] as const)("slots: a migration over a slow link %s", async ([, bursts, outcome]) => {
  const pairs = pairsOf(2000, "v".repeat(1000));
  let written = 0;
  await using groups = await twoGroups(async (name, deliver) => {
    const isCopying = leader.migrations.copies?.scannedShare === 1;
    if (isCopying && written++ < bursts) await leader.run("mset", ...pairs);
    if (name === "slots.write") await pause(bursts === 1 ? 12_000 : 31_000);
    return deliver();
  });
  const leader: Member = groups.leader;
  await leader.run("set", "b", "v");
  expect(await groups.migrate()).toMatch(outcome);
  if (bursts === 1) expect(await groups.target.leader?.run("dbsize")).toBe(":2001\r\n");
});

const slowWrites: Link = async (name, deliver) => {
  if (name === "slots.write") await pause(200);
  return deliver();
};

test.for([
  ["keys", ["mset"], ["get"]],
  ["a large hash", ["hset", "b"], ["hget", "b"]],
] as const)(
  "slots: a client that writes %s faster than the copy is throttled",
  { tags: "slow" },
  async ([, [command, ...key], [read, ...readKey]]) => {
    await using groups = await twoGroups(slowWrites);
    const { leader, target } = groups;
    let batches = 0;
    const write = () =>
      leader.run(command, ...key, ...pairsOf(1000, `v${++batches}`, `{b}${batches % 5}:`));
    while (batches < 5) await write();
    const outcome = groups.migrate();
    let waitedMsMax = 0;
    for (; batches < 120; await pause(70)) {
      const beganMs = performance.now();
      while (leader.held) await pause(1);
      waitedMsMax = Math.max(waitedMsMax, performance.now() - beganMs);
      if (groups.source.serves(3300) === undefined) break;
      await write();
    }
    expect(batches).toBeLessThan(120);
    expect(await outcome).toBe("1 ended 1 3300");
    expect(waitedMsMax).toBeLessThan(2000);
    expect(await target.leader?.run(read, ...readKey, `{b}${batches % 5}:7`)).toContain(
      `v${batches}\r`,
    );
  },
);

test("slots: a copy survives a lost reply and an election in the target", async () => {
  let writes = 0;
  await using groups = await twoGroups(async (name, deliver) => {
    const number = name === "slots.write" ? ++writes : 0;
    const reply = deliver();
    if (number === 4) target.cluster.depose();
    if (number !== 2) return reply;
    await reply;
    throw new StrongroomError("PEER_UNREACHABLE", "the reply was lost");
  });
  const target: Group = groups.target;
  await groups.leader.run("rpush", "b", ...pairsOf(4000, "v"));
  expect(await groups.migrate()).toBe("1 ended 1 3300");
  expect(await target.leader?.run("llen", "b")).toBe(":8000\r\n");
});

test("slots: a handover that takes too long is repeated without a new copy", async () => {
  let wasHeldTooLong = true;
  let writes = 0;
  await using groups = await twoGroups(async (name, deliver) => {
    const number = name === "slots.write" ? ++writes : 0;
    if (number === 1) await leader.run("set", "b", "2");
    if (number === 2) {
      await pause(3100);
      wasHeldTooLong = leader.held;
      await leader.run("set", "b", "3");
    }
    return deliver();
  });
  const leader: Member = groups.leader;
  await leader.run("set", "b", "1");
  expect(await groups.migrate()).toBe("1 ended 1 3300");
  expect([wasHeldTooLong, await groups.target.leader?.run("get", "b")]).toEqual([
    false,
    "$1\r\n3\r\n",
  ]);
});

test("slots: clients do not wait for a source that is cut off in the last step", async () => {
  await using groups = await twoGroups();
  const { leader, target } = groups;
  const { proposer } = (leader.node as unknown as { replica: Replica }).replica;
  const { slots } = leader.node.engine;
  const change = slots.change.bind(slots);
  slots.change = (rows) => {
    if (rows.some(({ name }) => name === "owned")) proposer.hold(true);
    return change(rows);
  };
  await leader.run("set", "b", "v");
  const outcome = groups.migrate();
  await pause(7000);
  const meanwhile = [leader.held, slots.table?.[3300], slots.rows.get("out")];
  proposer.hold(false);
  expect(await outcome).toBe("1 ended 1 3300");
  expect(meanwhile).toEqual([false, 0, "1 copying 1 3300"]);
  expect(await target.leader?.run("get", "b")).toBe("$1\r\nv\r\n");
});

test("slots: nothing is copied to a target whose index cannot hold the keys", async () => {
  await using groups = await twoGroups(undefined, { indexBytesMax: 300_000 });
  await groups.leader.run("mset", ...pairsOf(6000, "v", "key"));
  expect(await groups.migrate(allSlots)).toContain("[SLOTS_TARGET_FULL]");
  expect(await groups.target.leader?.run("dbsize")).toBe(":0\r\n");
  groups.target.tick();
  expect(await groups.migrate("0-4000")).toBe("2 ended 1 0-4000");
});

test.for(["noeviction", "volatile-lru"] as const)(
  "slots: a migration does not leave a target with %s above maxmemory",
  async (name) => {
    await using groups = await twoGroups();
    const target = groups.target.leader as Member;
    target.node.engine.setAccessPolicy({ ...defaultPolicy, name, bytesMax: 2_000_000 });
    await groups.leader.run("mset", ...pairsOf(300, "v".repeat(10_000), "key"));
    expect(await groups.migrate(allSlots)).toContain("[SLOTS_TARGET_FULL]");
    groups.target.tick();
    await until(() => !target.node.engine.slots.rows.has("leftover"));
    expect(target.node.engine.isOutOfMemory).toBe(false);
    expect(await groups.migrate("0-8000")).toBe("2 ended 1 0-8000");
  },
);

test("slots: a full cache accepts slots, unless their keys exceed its whole index", async () => {
  await using groups = await twoGroups(undefined, { indexBytesMax: 300_000 });
  const target = groups.target.leader as Member;
  target.node.engine.setAccessPolicy({ ...defaultPolicy, name: "allkeys-lru", bytesMax: 200_000 });
  await groups.leader.run("mset", ...pairsOf(6000, "v", "key"));
  expect(await groups.migrate(allSlots)).toContain("[SLOTS_TARGET_FULL]");
  expect(await target.run("dbsize")).toBe(":0\r\n");
  groups.target.tick();
  expect(await groups.migrate("0-2499")).toBe("2 ended 1 0-2499");
  expect(await groups.migrate("2500-4999")).toBe("3 ended 1 2500-4999");
});

const elements = (length: number, bytes: number): string[] => Array(length).fill("v".repeat(bytes));

/** A link on which each part takes `ms`, and `meanwhile` runs with the number of the part. */
function linkWith(ms: number, meanwhile: (part: number) => unknown): Link {
  let parts = 0;
  return async (name, deliver) => {
    if (name === "slots.write") await Promise.all([meanwhile(++parts), pause(ms)]);
    return deliver();
  };
}

test.for([
  ["extends a list", () => ["rpush", "b", ...elements(30, 20_000)]],
  ["overwrites a copied range", () => ["setrange", "b", "0", "w".repeat(600_000)]],
  ["adds long strings", (part: number) => ["set", `{b}${part}`, "w".repeat(600_000)]],
] as const)(
  "large values: a migration ends although a client %s faster than the copy",
  { tags: "slow" },
  async ([, commandOf]) => {
    let writes = 0;
    const write = () => leader.run(...(commandOf(writes++) as [string]));
    await using groups = await twoGroups(
      linkWith(200, () => leader.held || writes > 40 || write()),
    );
    const leader: Member = groups.leader;
    while (writes < 4) await write();
    if (commandOf(0)[0] === "setrange") await leader.run("append", "b", "v".repeat(1_000_000));
    expect(await groups.migrate()).toBe("1 ended 1 3300");
    expect(writes).toBeLessThan(40);
    for (const read of [["dbsize"], ["llen", "b"], ["strlen", "b"]] as [string][])
      expect(await groups.target.leader?.run(...read)).toBe(await leader.run(...read));
  },
);

test("large values: one that arrives after the scan may take any time", async () => {
  await using groups = await twoGroups(async (name, deliver) => {
    if (name === "slots.write") await pause(9000);
    if (name === "slots.room") {
      await leader.run("mset", ...pairsOf(300, "v"));
      await leader.run("rename", "other", "b");
    }
    return deliver();
  });
  const leader: Member = groups.leader;
  await leader.run("set", "b", "v");
  for (let n = 0; n < 8; n++) await leader.run("rpush", "other", ...elements(25, 20_000));
  expect(await groups.migrate()).toBe("1 ended 1 3300");
  expect(await groups.target.leader?.run("llen", "b")).toBe(":200\r\n");
});

test("large values: a repeated handover does not copy them again", async () => {
  let parts = 0;
  let partsBefore = 0;
  await using groups = await twoGroups(async (name, deliver) => {
    if (name === "slots.write") parts++;
    if (name === "slots.write" && leader.held && partsBefore === 0) {
      partsBefore = parts;
      await pause(3100);
      await leader.run("rpush", "b", "last");
    }
    return deliver();
  });
  const leader: Member = groups.leader;
  await leader.run("rpush", "b", ...elements(45, 20_000));
  await leader.run("set", "{b}expiring", "v".repeat(70_000), "ex", "1000");
  expect(await groups.migrate()).toBe("1 ended 1 3300");
  expect([parts - partsBefore, await groups.target.leader?.run("llen", "b")]).toEqual([
    1,
    ":46\r\n",
  ]);
});

test("slots: no changes accumulate while the target deletes an earlier copy", async () => {
  await using groups = await twoGroups();
  const { leader, target } = groups;
  await target.leader?.node.engine.slots.change([{ name: "leftover", from: "", to: "3300" }]);
  const outcome = groups.migrate();
  await pause(500);
  await leader.run("set", "b", "v");
  const changes = leader.migrations.copies?.changes ?? 0;
  target.tick();
  expect([changes, await outcome]).toEqual([0, "1 ended 1 3300"]);
  expect(await target.leader?.run("get", "b")).toBe("$1\r\nv\r\n");
});

test("slots: a copy survives a short lack of space in the target's etcd", async () => {
  await using groups = await twoGroups(
    linkWith(0, (part) => part < 5 && Promise.reject(new StrongroomError("LOG_ETCD_SPACE"))),
  );
  await groups.leader.run("set", "b", "v");
  expect(await groups.migrate()).toBe("1 ended 1 3300");
});

test.for(["slots.write", "slots.change"])(
  "slots: a key that reaches another database before the last %s rolls the migration back",
  async (step) => {
    let hasCopied = false;
    await using groups = await twoGroups(async (name, deliver) => {
      hasCopied ||= name === "slots.write";
      if (hasCopied && name === step) await leader.run("move", "job", "1");
      return deliver();
    });
    const leader: Member = groups.leader;
    await leader.run("mset", "b", "v", "job", "to do");
    expect(await groups.migrate()).toMatch(/SLOTS_OTHER_DATABASE.*database 1/);
    expect(leader.node.engine.slots.text).toBe(allSlots);
    await expect(groups.migrate()).rejects.toThrow("SLOTS_OTHER_DATABASE");
  },
);

test.for([
  ["fails if the target never follows", true, 40_000, /SLOTS_GROUPS_DIFFER.*ACL users/],
  ["waits for the target to follow", true, 20_000, /^1 ended 1 3300$/],
  ["ignores the difference if it is forced", false, 40_000, /^1 ended 1 3300$/],
] as const)(
  "slots: a migration during which the source deletes a user %s",
  async ([, compares, laterMs, outcome]) => {
    await using groups = await twoGroups(linkWith(0, () => source.delete(["ann"])));
    const source: Member["node"]["engine"]["users"] = groups.leader.node.engine.users;
    const target = (groups.target.leader as Member).node.engine.users;
    for (const users of [source, target]) await users.set("ann", ["on"]);
    await groups.leader.run("set", "b", "v");
    const migrating = groups.migrate("3300", compares);
    await pause(laterMs);
    await target.delete(["ann"]);
    expect(await migrating).toMatch(outcome);
  },
);
