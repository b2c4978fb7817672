/**
 * The documented limits whose memory stays in use between requests. Each load fills one of them,
 * and checks that it has reached it.
 * @module
 */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { expect } from "vitest";
import { cacheBytesFor, clientsFor } from "../../src/base/memory-budget.ts";
import { cursorsMax } from "../../src/state/search/aggregation/cursors.ts";
import { searchLimits } from "../../src/state/search/schema/definition.ts";
import { bytes, type Command, type Container, mebibyte, times } from "./container.ts";

export type Loads = Readonly<Record<string, (node: Container) => Promise<void>>>;

/** Repeats a step until its replies show that a limit has been reached. */
async function fill(refusal: RegExp, step: (n: number) => Promise<string>): Promise<void> {
  let replies = "";
  for (let n = 0; n < 300 && !refusal.test(replies); n++) replies = await step(n);
  expect(replies).toMatch(refusal);
}

/** Adds clients that send the same commands and stay connected, until the node evicts one. */
async function crowd(node: Container, commands: (n: number) => readonly Command[]): Promise<void> {
  let isEvicted = false;
  await fill(/evicted/, async (n) => {
    const client = node.connect();
    client.socket.once("close", () => {
      isEvicted = true;
    });
    const replies = await client.send(commands(n));
    return isEvicted ? "evicted" : replies;
  });
}

const creation = (name: string, ...rest: Command): Command => [
  "FT.CREATE",
  name,
  "PREFIX",
  1,
  `${name}:`,
  ...rest,
];
const fields = (count: number, type: string): Command =>
  times(count, (n) => `v AS v${n} ${type}`.split(" ")).flat();
const names = ({ limits }: Container, client: number): string[] =>
  times(limits.temporaryMax / 2048, (n) => `${client}:${n}`.padEnd(250));

export const dataLoads: Loads = {
  async "a full cache"(node) {
    const size = 16_000;
    const writes = times(cacheBytesFor(node.mib * mebibyte) / size, (n) => [
      "SET",
      `cached:${n}`,
      bytes(size),
    ]);
    expect(await node.send(writes)).not.toMatch(/-|closed/);
  },
  async "the most users"(node) {
    const users = times(9999, (n) => `user ${n} on >secret ~${n}:* +@read\n`);
    writeFileSync(node.aclFile, users.join(""));
    const replies = await node.send([
      ["ACL", "LOAD"],
      ["ACL", "SETUSER", "another"],
    ]);
    expect(replies).toMatch(/^.OK .*users already/);
  },
};

/** These loads share `--search-bytes-max`. */
export const searchLoads: Loads = {
  async "a full catalog"(node) {
    const { fieldsMax, indexesMax, aliasesMax, nameBytesMax, dimensionsMax } = searchLimits;
    const vectors = fields(fieldsMax, "VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2");
    const longest = fields(1, `VECTOR FLAT 6 TYPE INT8 DIM ${dimensionsMax} DISTANCE_METRIC L2`);
    const filtered = (name: string, terms: number): Command =>
      creation(name, "FILTER", `${"1*".repeat(terms)}1`, "SCHEMA", "g", "TAG");
    expect(await node.send([filtered("refused", 130_000)])).toContain("SEARCH_TOO_COMPLEX");
    const aliases = times(aliasesMax + 1, (n) => `${n}`.padEnd(nameBytesMax));
    const replies = await node.send([
      creation("wide", "SCHEMA", ...vectors),
      creation("long", "SCHEMA", ...longest),
      ...["wide", "long"].map((name, n) => ["HSET", `${name}:`, "v", bytes(n ? dimensionsMax : 1)]),
      ...aliases.map((alias) => ["FT.ALIASADD", alias, "wide"]),
    ]);
    expect(replies).toMatch(/^.OK .OK .*already \d+ aliases/);
    expect(await node.send([["FT.SEARCH", "wide", "*"]])).toMatch(/DISCARDED|LOADING/);
    await node.indexed();
    // Together with the other indexes, these come close to both the number and the memory.
    await node.send(times(indexesMax - 8, (n) => filtered(`small${n}`, 200)));
    await fill(/SEARCH_CATALOG_FULL/, (n) => node.send([filtered(`large${n}`, 30_000)]));
    await node.indexed();
  },
  async "full indexes"(node) {
    await node.send([creation("full", "SCHEMA", ...fields(64, "TAG CASESENSITIVE"))]);
    await node.indexed();
    const count = ["FT.SEARCH", "full", "*", "LIMIT", 0, 0];
    await fill(/SEARCH_MEMORY_FULL/, (n) =>
      node.send([["HSET", `full:${n}`, "v", `${n}`.padEnd(16_000, "x")], count]),
    );
  },
  async "the most cursors"(node) {
    const parameters = times(1500, (n) => [n, n]).flat();
    const open = ["FT.AGGREGATE", "queried", "*", "WITHCURSOR", "COUNT", 1, "PARAMS", 3000];
    const replies = await node.send(times(cursorsMax, () => [...open, ...parameters]));
    expect(replies).toMatch(/^\*2 .*SEARCH_MEMORY_FULL/);
  },
};

/** These loads end when their clients disconnect. */
export const clientLoads: Loads = {
  async "unread replies"(node) {
    const read = [
      "MGET",
      ...times(Math.min(16, node.limits.temporaryMax / mebibyte / 2), () => "mebibyte"),
    ];
    const before = await node.droppedReaders();
    // At the limit, the largest reply gives way, which may be the new one or an older one.
    await fill(/REPLY_TOO_LARGE|dropped/, async () => {
      if ((await node.droppedReaders()) > before) return "dropped";
      const client = node.connect();
      client.write([read]);
      await once(client.socket, "readable");
      return String(client.socket.read(30) ?? "REPLY_TOO_LARGE");
    });
  },
  async "incomplete commands"(node) {
    const size = node.limits.valueBytesMax / 2;
    let replies = "";
    await fill(/Protocol error|closed/, async () => {
      const { socket } = node.connect();
      socket.resume().once("close", () => {
        replies = "closed";
      });
      socket.write(`*2\r\n$4\r\nECHO\r\n$${size}\r\n`);
      await new Promise((resolve) => socket.write(bytes(size), resolve));
      return replies;
    });
  },
  "watched keys": (node) => crowd(node, (n) => [["WATCH", ...names(node, n)]]),
  subscriptions: (node) => crowd(node, (n) => [["SUBSCRIBE", ...names(node, n)]]),
  async "the most connections"(node) {
    // The other loads and the requests need a few of them.
    const count = Math.min(10_000, clientsFor(node.mib * mebibyte)) - 100;
    for (let n = 100; n <= count; n += 100) {
      const replies = await Promise.all(times(100, () => node.connect().send([["PING"]])));
      expect(replies.join()).not.toContain("closed");
    }
  },
};
