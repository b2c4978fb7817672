// Goal: an application moves from Redis to Strongroom without losing a write, even if the import is
// killed again and again.
// Method: random commands on Redis 8.8 before and during the import. In the end DEBUG DIGEST
// returns the same on both sides.
// @module-tag redis8

import { readFileSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { rdbFile } from "../../src/import/testing/rdb.ts";
import { pause } from "../../src/platform/testing/wait.ts";
import { RawClient } from "../differential/client.ts";
import { randomCommand } from "../differential/generator.ts";
import { Choices } from "../differential/random.ts";
import { readTree } from "../differential/wire.ts";
import { type Running, startPeer } from "../support/peers.ts";
import { commandOf, startProgram } from "../support/program.ts";
import { type Ended, Process, Server, temporaryFolder } from "../support/server.ts";

const equalMsMax = 20_000;

const words = (...all: (string | Buffer)[]): Buffer[] => all.map((word) => Buffer.from(word));

let redis: Running;
let node: Server;
let source: RawClient;
let target: RawClient;

beforeAll(async () => {
  redis = await startPeer("redis8");
  node = await new Server().start();
  [source, target] = await Promise.all([redis, node].map(({ port }) => RawClient.open(port)));
  await source.call("CONFIG", "SET", "repl-diskless-sync-delay", "0");
  // The tests look at the target, and disturb it, while an import is unfinished.
  await target.call("CLIENT", "SETNAME", "strongroom-import");
});

afterAll(async () => {
  source?.close();
  target?.close();
  await redis?.stop();
  await node?.kill();
});

function importer(...words: string[]): Process {
  const to = ["--to", `redis://127.0.0.1:${node.port}`];
  return startProgram(["import", ...words, ...to]);
}

async function completed(...words: string[]): Promise<Ended> {
  const ended = await importer(...words).ended;
  expect(ended.status, ended.output).toBe(0);
  return ended;
}

async function says(child: Process, text: string): Promise<void> {
  while (!child.output.includes(text)) {
    if (!child.alive) throw new Error(`ended without "${text}": ${child.output}`);
    await pause(20);
  }
}

/**
 * Replicas of Redis 8.8 differ after these, too: a failed BITFIELD that extends a string, and some
 * approximate trims with ACKED.
 */
const diverging = /^bitfield .* fail |^(?=.* ~ )(?=.* acked)/is;
/** FLUSHALL makes Redis abort a snapshot that it is sending. */
const unsafeInSnapshot = new RegExp(`${diverging.source}|^flushall`, diverging.flags);

/** Sends random commands to Redis, in two databases. */
async function write(choices: Choices, count: number, omitted = diverging): Promise<void> {
  await source.call("SELECT", choices.of(["0", "5"]));
  const commands = choices.list(count, () => randomCommand(choices));
  const replicated = commands.filter((command) => !omitted.test(command.join(" ")));
  await Promise.all(replicated.map((command) => source.send(command)));
}

/** Takes about two seconds. The commands do not depend on the speed of the machine. */
async function writeSlowly(choices: Choices, omitted = diverging): Promise<void> {
  for (let round = 0; round < 80; round++) {
    await write(choices, 50, omitted);
    await pause(20);
  }
}

/** The digests differ until expired keys are deleted. */
async function expectEqual(): Promise<void> {
  const digests = () => Promise.all([source, target].map((one) => one.call("DEBUG", "DIGEST")));
  const deadline = performance.now() + equalMsMax;
  let [expected, found] = await digests();
  while (String(expected) !== String(found) && performance.now() < deadline) {
    await pause(100);
    [expected, found] = await digests();
  }
  expect(String(found)).toBe(String(expected));
  expect(String(found)).not.toBe(`+${"0".repeat(40)}\r\n`);
}

test.each([
  ["yes", 1],
  ["no", 2],
])("import: a Redis under write load moves, diskless %s", async (diskless, seed) => {
  const choices = new Choices(seed);
  const url = `redis://127.0.0.1:${redis.port}`;
  await source.call("FLUSHALL");
  await source.call("CONFIG", "SET", "repl-diskless-sync", diskless);
  await write(choices, 5000);
  let following = importer(url, "--flush");
  await Promise.all([
    says(following, "follows the source"),
    writeSlowly(choices, unsafeInSnapshot),
  ]);
  for (let kills = 0; kills < 3; kills++) {
    const killMs = choices.below(1500);
    const writing = writeSlowly(choices);
    await pause(killMs);
    following.signal("SIGKILL");
    await following.ended;
    following = importer(url);
    await Promise.all([says(following, "following the source"), writing]);
  }
  await completed(url, "--finish");
  expect(await following.ended).toMatchObject({ status: 1 });
  expect(following.output).toContain("IMPORT_TAKEN_OVER");
  await expectEqual();
});

test("import: changes that the node refuses as too large arrive in steps", async () => {
  const url = `redis://127.0.0.1:${redis.port}`;
  const numbers = Array.from({ length: 6000 }, (_, n) => String(n));
  await source.call("FLUSHALL");
  await source.call("SELECT", "5");
  await source.call("ZADD", "scores", ...numbers.flatMap((n) => [n, `m${n}`]));
  for (const key of ["ranks", "ends"]) await source.call("COPY", "scores", key);
  await source.call("SADD", "set", ...numbers);
  const following = importer(url, "--flush");
  await says(following, "follows the source");
  await target.call("CONFIG", "SET", "work-budget", "1000000");
  await source.call("ZREMRANGEBYSCORE", "scores", "(100", "5000");
  await source.call("SPOP", "set", "5000");
  await source.call("MULTI");
  await source.call("ZREMRANGEBYRANK", "ranks", "-5500", "-200");
  await source.call("INCR", "count");
  await source.call("ZPOPMAX", "ends", "5000");
  await source.call("SELECT", "0");
  for (const n of numbers.slice(0, 2000)) void source.send(words("RPUSH", "list", n));
  await source.call("EXEC");
  await completed(url, "--finish");
  await following.ended;
  await target.call("CONFIG", "SET", "work-budget", "2147483647");
  await expectEqual();
});

test("import: an RDB file arrives, and a truncated one changes nothing", async () => {
  await source.call("FLUSHALL");
  await write(new Choices(3), 5000);
  await source.call("SAVE");
  const folder = String(await source.call("CONFIG", "GET", "dir"))
    .split("\r\n")
    .at(-2) as string;
  const file = join(folder, "dump.rdb");
  await target.call("SET", "a", "1");
  const refused = await importer(file).ended;
  expect(refused.output).toContain("IMPORT_TARGET_FILLED");
  await completed(file, "--flush");
  await expectEqual();
  const before = String(await target.call("DEBUG", "DIGEST"));
  truncateSync(file, statSync(file).size >> 1);
  const corrupted = await importer(file, "--flush").ended;
  expect(corrupted).toMatchObject({ status: 1 });
  expect(corrupted.output).toContain("IMPORT_DATA_DAMAGED");
  expect(String(await target.call("DEBUG", "DIGEST"))).toBe(before);
});

test("import: a file resumes after a lost connection, and no command runs twice", async () => {
  const file = join(temporaryFolder(), "appendonly.aof");
  writeFileSync(file, "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n".repeat(20_000));
  let bytesLeft = 200_000;
  const proxy = createServer((near) => {
    const far = connect(node.port, "127.0.0.1");
    near.on("error", () => far.destroy());
    far.on("error", () => near.destroy());
    near.pipe(far).pipe(near);
    near.on("data", ({ length }) => {
      bytesLeft -= length;
      if (bytesLeft > 0) return;
      bytesLeft = Infinity;
      near.destroy();
      far.end();
    });
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  const to = `redis://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const words = commandOf(["import", file, "--flush", "--to", to]);
  const { status, output } = await new Process(words).ended;
  proxy.close();
  expect([status, output]).toEqual([0, expect.stringContaining("trying again")]);
  await target.call("SELECT", "0");
  expect(String(await target.call("GET", "n"))).toBe("$5\r\n20000\r\n");
});

/** A list that is too large for one command. */
async function fillList(): Promise<void> {
  for (const client of [source, target]) await client.call("SELECT", "0");
  for (const client of [source, target]) await client.call("FLUSHALL");
  await source.call(
    "EVAL",
    "for n = 1, 50000 do redis.call('RPUSH', 'l', 'element' .. n) end",
    "0",
  );
}

test("import: of two that wait for the same snapshot, only one loads it", async () => {
  await fillList();
  await source.call("CONFIG", "SET", "repl-diskless-sync", "yes", "repl-diskless-sync-delay", "60");
  await source.call("CONFIG", "SET", "repl-diskless-sync-max-replicas", "2");
  const url = `redis://127.0.0.1:${redis.port}`;
  const both = await Promise.all([1, 2].map(() => importer(url, "--finish").ended));
  await source.call("CONFIG", "SET", "repl-diskless-sync-delay", "0");
  expect(both.map(({ status }) => status).sort()).toEqual([0, 1]);
  await expectEqual();
});

/** Starts an import whose first command with this word is delayed. @returns how to release it. */
async function heldAt(word: string, ...words: string[]) {
  const { promise: held, resolve: hold } = Promise.withResolvers<() => void>();
  let isHeld = false;
  const proxy = createServer((near) => {
    const far = connect(node.port, "127.0.0.1");
    near.on("error", () => far.destroy());
    near.on("end", () => far.end());
    far.pipe(near);
    near.on("data", (bytes) => {
      if (!isHeld && bytes.includes(word)) {
        isHeld = true;
        far.cork();
        hold(() => far.uncork());
      }
      far.write(bytes);
    });
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  const to = `redis://limited:secret@127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  await target.call(..."ACL SETUSER limited on >secret ~* +@all -@admin".split(" "));
  const late = startProgram(["import", ...words, "--to", to]);
  const release = await held;
  return () => {
    release();
    return late.ended.finally(() => proxy.close());
  };
}

test.for([
  ["psync", "RPUSH", "scan"],
  ["scan", "\r\nl\r\n", "psync"],
  ["scan", "WATCH", "psync"],
])(
  "import: commands that arrive after another import has finished change nothing: %s %j",
  async ([method, word, other]) => {
    await fillList();
    const url = `redis://127.0.0.1:${redis.port}`;
    const release = await heldAt(word, url, "--finish", "--method", method);
    await completed(url, "--flush", "--finish", "--method", other);
    await target.call("RPUSH", "l", "new");
    const { output } = await release();
    expect(String(await target.call("LLEN", "l"))).toBe(":50001\r\n");
    expect(output).toContain("IMPORT_TAKEN_OVER");
  },
);

test("import: a flush that arrives after another import has finished deletes nothing", async () => {
  await fillList();
  await target.call("SET", "old", "1");
  const url = `redis://127.0.0.1:${redis.port}`;
  const release = await heldAt("FLUSHALL", url, "--flush", "--finish");
  await completed(url, "--flush", "--finish");
  await target.call("RPUSH", "l", "new");
  expect((await release()).output).toContain("IMPORT_TAKEN_OVER");
  expect(String(await target.call("LLEN", "l"))).toBe(":50001\r\n");
});

test.each(["psync", "scan"])("import: applications are refused until it ends: %s", async (how) => {
  await fillList();
  const from = [`redis://127.0.0.1:${redis.port}`, "--method", how];
  const application = await RawClient.open(node.port);
  const following = importer(...from, "--flush");
  await says(following, "follows the source");
  expect(String(await application.call("RPUSH", "l", "early"))).toMatch(/^-LOADING .*--finish/);
  await completed(...from, "--finish");
  expect(String(await application.call("RPUSH", "l", "new"))).toBe(":50001\r\n");
  application.close();
  await following.ended;
});

test("import: one that was delayed before its end does not end a later one", async () => {
  await fillList();
  const url = `redis://127.0.0.1:${redis.port}`;
  const release = await heldAt('"finishing"', url, "--finish");
  const later = importer(url, "--flush");
  await says(later, "follows the source");
  expect((await release()).output).toContain("IMPORT_TAKEN_OVER");
  await completed(url, "--finish");
  await later.ended;
  await expectEqual();
});

test("import: --flush deletes nothing after Ctrl-C", async () => {
  const file = join(temporaryFolder(), "empty.rdb");
  writeFileSync(file, rdbFile([]));
  await target.call("SET", "kept", "1");
  // The import inspects the target after it has read the whole file. Node handles a signal after
  // the replies of the same turn, so the test sends it two requests before the decision.
  await using proxy = createServer((near) => {
    const far = connect(node.port, "127.0.0.1");
    near.on("data", (bytes) => bytes.includes("persistence") && child.signal("SIGINT"));
    near.on("error", () => far.destroy());
    near.pipe(far).pipe(near);
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  const to = `redis://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const child = startProgram(["import", file, "--flush", "--to", to]);
  const { output } = await child.ended;
  expect(String(await target.call("DEL", "kept"))).toBe(":1\r\n");
  expect(output).toContain("IMPORT_INTERRUPTED");
});

test("import: a password in an address is soon hidden, and in no output", async () => {
  await source.call("CONFIG", "SET", "requirepass", "visible");
  const child = importer(`redis://:visible@127.0.0.1:${redis.port}`, "--flush");
  await says(child, "follows the source");
  const shown = readFileSync(`/proc/${child.child.pid}/cmdline`, "latin1");
  child.signal("SIGINT");
  expect(await child.ended).toMatchObject({ status: 1 });
  await source.call("CONFIG", "SET", "requirepass", "");
  expect(child.output).toContain("IMPORT_INTERRUPTED");
  expect(shown + child.output).not.toContain("visible");
});

test("import: MIGRATE moves keys of every type in both directions", {
  tags: "valkey",
}, async () => {
  const valkey = await startPeer("valkey");
  const source = await RawClient.open(valkey.port);
  const choices = new Choices(4);
  await Promise.all([source.call("FLUSHALL"), target.call("FLUSHALL")]);
  await source.call("SELECT", "0");
  // These fields could expire during the test.
  const commands = choices
    .list(3000, () => randomCommand(choices))
    .filter(([name]) => !/^h(p?expire|[gs]etex)/i.test(String(name)));
  await Promise.all(commands.map((args) => source.send(args)));
  const keys = readTree(await source.call("KEYS", "*"));
  if (typeof keys === "string") throw new Error(keys);
  const names = keys.items.map((key) => Buffer.from(String(key).slice(1), "latin1"));
  // The others could expire during the test.
  for (const name of names) await source.send(words("PERSIST", name));
  await source.call("SET", "with an expiry", "1", "PX", "5000000");
  await source.call("HSETEX", "timed", "PXAT", "5000000000000", "FIELDS", "1", "f", "v");
  names.push(Buffer.from("with an expiry"), Buffer.from("timed"));
  const digests = async (client: RawClient): Promise<string> =>
    String(await client.send(words("DEBUG", "DIGEST-VALUE", ...names)));
  const expected = await digests(source);
  const move = async (from: RawClient, to: number): Promise<void> => {
    const options = ["127.0.0.1", `${to}`, "", "0", "20000", "KEYS"];
    expect(String(await from.send(words("MIGRATE", ...options, ...names)))).toBe("+OK\r\n");
    expect(String(await from.call("DBSIZE"))).toBe(":0\r\n");
  };
  await move(source, node.port);
  await move(target, valkey.port);
  expect(await digests(source)).toBe(expected);
  const time = await source.call("HPEXPIRETIME", "timed", "FIELDS", "1", "f");
  expect(String(time)).toContain(":5000000000000");
  source.close();
  await valkey.stop();
});
