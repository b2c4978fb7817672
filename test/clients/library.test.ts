// Goal: the library runs the same node in this process, with typed replies and errors as
// exceptions, and closes cleanly.
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { listBackups, open, ReplyError, restoreBackup } from "../../src/index.ts";
import { Process, temporaryFolder, writeKek } from "../support/server.ts";

function place() {
  const folder = temporaryFolder();
  const kek = join(folder, "kek");
  writeKek(kek);
  return { dataDir: join(folder, "data"), stateDir: join(folder, "state"), kek: `file:${kek}` };
}

test("library: a program that awaits only a timer of the node does not exit early", async () => {
  const program = `
    const { open } = await import("${new URL("../../src/index.ts", import.meta.url)}");
    const db = await open(${JSON.stringify(place())});
    console.log(await db.execute("BLPOP", "q", 0.3));
    await db.close();`;
  const child = new Process([process.execPath, "--input-type=module", "--eval", program]);
  await child.ended;
  expect([child.child.exitCode, child.printed]).toEqual([0, "null\n"]);
});

test("library: a program that ends without close completes its backup and audit log", async () => {
  const where = place();
  const folder = dirname(where.dataDir);
  const options = { ...where, backup: join(folder, "backup") };
  // The program's own listener must still find the database open.
  const program = `
    const { open } = await import("${new URL("../../src/index.ts", import.meta.url)}");
    const db = await open(${JSON.stringify(options)});
    await db.setUser("audit:*", "~n");
    await db.backup();
    for (let n = 0; n < 20; n++) await db.execute("INCR", "n");
    process.once("beforeExit", async () => console.log(await db.execute("INCR", "n")));`;
  const child = new Process([process.execPath, "--input-type=module", "--eval", program]);
  expect(await child.ended).toMatchObject({ status: 0, output: expect.stringMatching(/^21$/m) });
  const copy = { ...where, dataDir: join(folder, "copy") };
  await restoreBackup({ ...options, ...copy });
  await using restored = await open({ ...copy, auditLog: "off" });
  expect.soft(await restored.execute("GET", "n")).toBe("21");
  await using db = await open(options);
  const { accesses } = await db.whoTouched("n");
  expect(accesses).toMatchObject([{ command: "incr", isVerified: true }]);
});

test("library: an env: KEK can be used again, although its variable is removed", async () => {
  const where = place();
  const source = { kek: "env:LIBRARY_KEK", backup: join(dirname(where.dataDir), "backup") };
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("LIBRARY_KEK", "07".repeat(32));
  await (await open({ ...where, ...source })).close();
  expect(process.env.LIBRARY_KEK).toBeUndefined();
  await (await open({ ...where, ...source })).close();
  expect(await listBackups(source)).toHaveLength(1);
  vi.stubEnv("LIBRARY_KEK", "08".repeat(32));
  await expect(open({ ...where, ...source })).rejects.toMatchObject({ code: "KEK_WRONG" });
  vi.stubEnv("LIBRARY_KEK", "");
  for (const _ of [1, 2])
    await expect(open({ ...where, ...source })).rejects.toMatchObject({ code: "KEK_MISSING" });
});

test("library: a blocking command does not delay the others", async () => {
  const db = await open(place());
  const waiting = db.execute("BLPOP", "q", 0);
  const others = [db.execute("SET", "k", "v"), db.execute("GET", "k")];
  expect(await Promise.all(others)).toEqual(["OK", "v"]);
  expect(await db.execute("RPUSH", "q", "element")).toBe(1);
  expect(await waiting).toEqual(["q", "element"]);
  await expect(db.execute("BLPOP", "k", 0)).rejects.toMatchObject({ code: "WRONGTYPE" });
  const last = db.execute("BLPOP", "q", 0);
  const ended = expect(last).rejects.toMatchObject({ code: "NODE_STOPPING" });
  await db.execute("GET", "k");
  await db.close();
  await ended;
});

test("library: a tour", async () => {
  const where = place();
  const db = await open(where);
  const ok: string | null = await db.execute("SET", "k", "v");
  expect(ok).toBe("OK");
  const value: string | null = await db.execute("GET", "k");
  expect(value).toBe("v");
  const count: number | bigint = await db.execute("INCR", "n");
  expect(count).toBe(1);
  expect(await db.execute("MSET", "a", 1, "b", 2)).toBe("OK");
  expect(await db.execute("MGET", "a", "b", "none")).toEqual(["1", "2", null]);
  expect(await db.execute("DEL", "a", "b")).toBe(2);
  expect(await db.execute("GET", "none")).toBe(null);
  const bytes = Buffer.from([0, 255, 13, 10]);
  await db.execute("SET", bytes, bytes);
  expect(await db.executeBytes("GET", bytes)).toEqual(bytes);
  await expect(db.execute("INCR", "k")).rejects.toThrow(ReplyError);
  await expect(db.execute("INCR", "k")).rejects.toMatchObject({ code: "ERR" });
  await expect(db.execute("NOSUCH")).rejects.toThrow(/unknown command/);
  expect(
    await db.transaction([
      ["SET", "t", "1"],
      ["INCR", "t"],
      ["INCR", "k"],
      ["GET", "t"],
    ]),
  ).toEqual(["OK", 2, expect.any(ReplyError), "2"]);
  const third = db.select(3);
  await third.execute("SET", "k", "other database");
  expect(await third.execute("GET", "k")).toBe("other database");
  expect(() => db.select(16)).toThrow(RangeError);
  expect(await db.execute("GET", "k")).toBe("v");
  const many = await Promise.all(
    Array.from({ length: 1000 }, (_, at) => db.execute("SET", `m${at}`, "x".repeat(at))),
  );
  expect(new Set(many)).toEqual(new Set(["OK"]));
  expect(db.status().state).toBe("serving");
  await db.close();
  await db.close();
  await expect(db.execute("GET", "k")).rejects.toMatchObject({ code: "NODE_STOPPING" });

  const again = await open(where);
  expect(await again.execute("GET", "k")).toBe("v");
  expect(await again.execute("STRLEN", "m999")).toBe(999);
  await again.close();
});

test("library: a second open, and a wrong KEK, are refused; then it opens", async () => {
  const where = place();
  const db = await open(where);
  await db.execute("SET", "k", "v");
  await expect(open(where)).rejects.toMatchObject({ name: "StrongroomError" });
  expect(await db.execute("GET", "k")).toBe("v");
  await db.close();
  await expect(open({ ...where, kek: place().kek })).rejects.toMatchObject({ code: "KEK_WRONG" });
  await expect(open({ ...where, kek: `${where.kek}x` })).rejects.toMatchObject({
    code: "KEK_MISSING",
  });
  const again = await open(where);
  expect(await again.execute("GET", "k")).toBe("v");
  await again.close();
});

test("library: rotations under load lose no writes and cause no errors", async () => {
  const where = place();
  const db = await open(where);
  let over = false;
  let done = 0;
  const write = async (key: string) => {
    while (!over) {
      await db.execute("INCR", key);
      done++;
    }
  };
  const load = ["a", "b", "c", "d", "e", "f"].map(write);
  for (let round = 0; round < 6; round++)
    await Promise.all([db.rotate("log"), db.rotate("storage"), db.execute("INCR", "g")]);
  over = true;
  await Promise.all(load);
  const counts = await db.execute("MGET", "a", "b", "c", "d", "e", "f");
  expect(counts.reduce((sum, count) => sum + Number(count), 0)).toBe(done);
  await db.close();
  const again = await open(where);
  expect(await again.execute("MGET", "a", "b", "c", "d", "e", "f")).toEqual(counts);
  expect(await again.execute("GET", "g")).toBe("6");
  await again.close();
});

test("library: many concurrent calls and commands with many arguments work", async () => {
  const db = await open(place());
  const calls = Array.from({ length: 100_000 }, (_, n) => db.execute("SET", `k${n % 100}`, n));
  expect(new Set(await Promise.all(calls))).toEqual(new Set(["OK"]));
  const keys = Array.from({ length: 200_000 }, (_, n) => `k${n}`);
  expect(await db.transaction([["DEL", ...keys]])).toEqual([100]);
  await db.execute("SET", "n", (2n ** 53n + 1n).toString());
  expect(await db.execute("INCR", "n")).toBe(2n ** 53n + 2n);
  await db.close();
});

test("library: a read-only transaction is answered after the writes before it", async () => {
  const db = await open(place());
  const replies = await Promise.all([
    db.execute("SET", "k", "v"),
    db.transaction([["GET", "k"]]),
    db.execute("APPEND", "k", "w"),
    db.transaction([
      ["GET", "k"],
      ["STRLEN", "k"],
    ]),
  ]);
  expect(replies).toEqual(["OK", ["v"], 2, ["vw", 2]]);
  await db.close();
});

test("library: commands that need a corrupted record fail with its code, others work", async () => {
  const where = place();
  const first = await open(where);
  await first.execute("SET", "bad", "x".repeat(20_000));
  await first.execute("SET", "good", "g");
  await first.close();
  const store = join(where.dataDir, "store");
  const name = readdirSync(store).find((file) => file.endsWith(".segment")) as string;
  const bytes = readFileSync(join(store, name));
  // In the middle of the only large record.
  const middle = bytes.length / 2;
  bytes[middle] = bytes[middle] ^ 1;
  writeFileSync(join(store, name), bytes);
  const db = await open(where);
  await expect(db.execute("GET", "bad")).rejects.toMatchObject({ code: "STORE_RECORD_DAMAGED" });
  const needed = { name: "StrongroomError", code: "NODE_RECORD_NEEDED" };
  await expect(db.execute("APPEND", "bad", "y")).rejects.toMatchObject(needed);
  await expect(db.transaction([["INCR", "bad"]])).rejects.toMatchObject(needed);
  expect(await db.execute("APPEND", "good", "y")).toBe(2);
  expect(await db.execute("DEL", "bad")).toBe(1);
  await db.close();
});

test("library: options may be inherited or getters, and each is read once", async () => {
  const where = place();
  let reads = 0;
  const options = Object.create({
    ...where,
    get maxmemory() {
      reads++;
      return 2 ** 30;
    },
  });
  await using db = await open(options);
  expect(await db.execute("CONFIG", "GET", "maxmemory")).toEqual(
    new Map([["maxmemory", String(2 ** 30)]]),
  );
  expect(reads).toBe(1);
  await expect(open({ ...where, dataDir: `"${where.dataDir}"` })).rejects.toThrow("quotes");
});
