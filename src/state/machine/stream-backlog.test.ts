// Goal: the backlog of a dead consumer adds no work to ACKED and CLAIM, and skipping it changes no
// result.
// Method: work is measured in budget units. Feature level 1, which examines every entry, is the
// reference for the results.
// @module-tag slow

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { budgetMax } from "../keyspace/budget.ts";
import { command, Rig } from "./testing/rig.ts";

/** A stream with the groups "a" and "b". */
class Queue {
  readonly rig = new Rig();
  lastId = 0;
  /** The work of all commands so far. */
  units = 0;

  constructor(featureLevel: number) {
    this.rig.budget = budgetMax;
    Object.assign(this.rig.databases.control, { featureLevel });
    for (const group of "ab") this.run(`xgroup|create s ${group} 0 mkstream`);
  }

  get length(): number {
    const script = "return redis.call('xlen', 's')";
    return Number(this.rig.replies(1000, command(0, "eval", script, "0"))[0]);
  }

  run(line: string): string {
    const [name, ...words] = line.split(" ");
    const [reply] = this.rig.replies(1000, command(0, name, ...words));
    this.units += this.rig.machine.budget.used;
    return reply;
  }

  /** Adds an entry, which both groups read. Between 3 and 8 of them fit into a node. */
  deliver(acknowledging: string, trim = ""): void {
    const id = ++this.lastId;
    this.run(`xadd s ${trim}${id}-0 f ${"v".repeat(450 + ((id * 37) % 700))}`);
    for (const group of "ab") {
      const noAck = acknowledging.includes(group) ? "noack " : "";
      this.run(`xreadgroup group ${group} c${id % 3} ${noAck}streams s >`);
    }
  }

  /** Neither group has all of these entries pending. */
  addBacklog(count: number): void {
    for (let n = 0; n < count; n++) this.deliver(n % 3 === 0 ? "a" : "b");
  }
}

const claim = "xreadgroup group a live count 1 claim 0 streams s >";
const steps: Record<string, (queue: Queue, round: number, backlog: number) => unknown> = {
  "XADD MAXLEN": (queue) => queue.deliver("ab", "acked maxlen 10 "),
  "XADD MAXLEN ~ above the backlog": (queue, _, backlog) =>
    queue.deliver("ab", `acked maxlen ~ ${backlog + 5} `),
  "XTRIM MINID that removes nothing": (queue) => queue.run("xtrim s minid 99999 acked"),
  "XADD while the backlog is acknowledged": (queue, round) => {
    queue.run(`xack s a ${round + 1}-0`);
    queue.deliver("ab", "acked maxlen 10 ");
  },
  "XADD while entries in the middle are acknowledged": (queue, round, backlog) => {
    for (const group of "ab") queue.run(`xack s ${group} ${backlog / 2 + round}-0`);
    queue.deliver("ab", "acked maxlen 10 ");
  },
  "XTRIM that ends at a large node behind it": (queue, round, backlog) => {
    if (round === 0) {
      for (let n = 0; n < 300; n++) queue.run(`xadd s ${++queue.lastId}-0 f v`);
      for (const group of "ab") queue.run(`xreadgroup group ${group} dead streams s >`);
    }
    queue.run(`xtrim s maxlen ${round % 10 === 0 ? 0 : backlog + 280} acked`);
  },
  "CLAIM after a trim": (queue) => {
    queue.run("xtrim s maxlen 1");
    queue.run(claim);
  },
};

test.for(Object.keys(steps))("backlog: %s does not pay for it", { tags: "slow" }, (name) => {
  const [small, large] = [200, 1600].map((backlog) => {
    const queue = new Queue(2);
    queue.addBacklog(backlog);
    for (let round = 0; round < 60; round++) {
      if (round === 20) queue.units = 0;
      steps[name](queue, round, backlog);
    }
    return queue.units;
  });
  expect(large).toBeLessThan(1.2 * small);
});

const changes: readonly ((queue: Queue, n: number, group: string) => unknown)[] = [
  (queue, n) => queue.addBacklog(n % 20),
  (queue, n) => queue.deliver("ab", `acked maxlen ${n} `),
  (queue, n) => queue.run(`xtrim s maxlen ${n} acked`),
  (queue, n) => queue.run(`xtrim s maxlen ~ 0 limit ${n % 12} acked`),
  (queue, n) => queue.run(`xtrim s minid ${n} acked`),
  (queue) => queue.run("xtrim s maxlen 0 acked"),
  (queue, n) => queue.run(`xtrim s maxlen ${Math.max(0, queue.length - (n % 9))} acked`),
  (queue, n, group) => queue.run(`xack s ${group} ${n}-0 ${n + 1}-0`),
  (queue, n, group) => queue.run(`xackdel s ${group} acked ids 1 ${n}-0`),
  (queue, n) => queue.run(`xdel s ${n}-0`),
  (queue, n) => queue.run(`xtrim s minid ${n} ${n % 2 === 0 ? "keepref" : "delref"}`),
  (queue, n, group) => queue.run(`xgroup|delconsumer s ${group} c${n % 9}`),
  (queue, n, group) => queue.run(`xgroup|setid s ${group} ${n}`),
  (queue, _, group) =>
    queue.run(`xgroup|destroy s ${group}`) + queue.run(`xgroup|create s ${group} $`),
  (queue, _, group) => queue.run(`xreadgroup group ${group} live count 2 claim 0 streams s >`),
];

test("backlog: both feature levels remove and deliver the same entries", {
  tags: "slow",
}, async () => {
  const change = fc.tuple(fc.nat(changes.length - 1), fc.nat(150), fc.constantFrom("a", "b"));
  const history = fc.array(fc.noBias(change), { minLength: 40, maxLength: 60 });
  const property = fc.property(history, (all) => {
    const [expected, actual] = [1, 2].map((level) => {
      const queue = new Queue(level);
      queue.addBacklog(130);
      const replies = all.map(([kind, n, group]) => changes[kind](queue, n, group));
      queue.run("xgroup|create s all 0");
      return [...replies, queue.run("xreadgroup group all c streams s >").match(/\d+-0/g)];
    });
    expect(actual).toEqual(expected);
  });
  await fc.assert(property, { numRuns: 25 });
});

test("backlog: entries that reuse its ids after XSETID are not taken for pending", () => {
  const queue = new Queue(2);
  queue.addBacklog(40);
  queue.run("xtrim s maxlen 0 acked");
  queue.run("xtrim s maxlen 0");
  queue.run("xsetid s 0-1");
  for (let id = 1; id < 40; id++) queue.run(`xadd s ${id}-1 f ${"v".repeat(1000)}`);
  expect(queue.run("xtrim s maxlen 0 acked")).toBe("39");
});

test.for(["xack s a", "xackdel s a ids 100"])("backlog: %s reserves its work on it", (start) => {
  const queue = new Queue(2);
  queue.addBacklog(100);
  queue.run("xtrim s maxlen 0 acked");
  queue.rig.budget = 100_000;
  const ids = Array.from({ length: 100 }, (_, n) => n + 1);
  expect(queue.run(`${start} ${ids.join(" ")}`)).toContain("REQUEST_TOO_LONG");
});
