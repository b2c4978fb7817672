// Goal: a real node keeps its backup up to date, in a directory and in S3, even after kill -9 or a
// destination failure. An old copy of its data is refused.
// Method: `examine` decrypts the objects, and finds the numbered keys that a client has written.
import { cpSync, renameSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { examine, timelinesIn } from "../../src/backup/write/testing/examine.ts";
import { openKek } from "../../src/crypto/kek/open.ts";
import type { ObjectStore } from "../../src/platform/objects/objects.ts";
import { openObjectStore } from "../../src/platform/objects/open.ts";
import { sized } from "../../src/platform/testing/sized.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { hangingVolume } from "../support/hanging-volume.ts";
import { startMinio } from "../support/minio.ts";
import { Server, temporaryFolder } from "../support/server.ts";

/** A busy machine may stop a process for seconds. The long run has a quiet one. */
const lossMsMax = sized(30_000, 2000);

interface Destination {
  readonly url: string;
  readonly objects: ObjectStore;
  readonly environment: Record<string, string>;
  fail(fails: boolean): void;
}

/** A link that points to the directory, or to something else. */
function directory(): Destination {
  const url = join(temporaryFolder(), "backup");
  const target = temporaryFolder();
  const fail = (fails: boolean): void => {
    symlinkSync(fails ? "/dev/null" : target, `${url}.new`);
    renameSync(`${url}.new`, url);
  };
  fail(false);
  return { url, objects: openObjectStore(url), environment: {}, fail };
}

async function bucket(): Promise<Destination> {
  const minio = await startMinio();
  onTestFinished(() => minio.close());
  const url = `${await minio.bucket()}/rooms`;
  const fail = (fails: boolean): void => minio.process.signal(fails ? "SIGSTOP" : "SIGCONT");
  return { url, objects: minio.open(url), environment: minio.environment, fail };
}

/** The number of keys that the backup has. They must be the first ones. */
async function countIn({ objects }: Destination, server: Server): Promise<number> {
  const all = new Map<string, Buffer>();
  for (const { name } of await objects.list("0/")) all.set(name, (await objects.get(name))!);
  const [timeline, ...others] = timelinesIn(all);
  const { text, base } = await examine(all, timeline, await openKek(server.spec));
  const numbers = [...text.matchAll(/<(\d+)>/g)].map(([, number]) => Number(number));
  expect([others, base?.gaps, numbers]).toEqual([[], [], numbers.map((_, nth) => nth)]);
  return numbers.length;
}

async function survives(destination: Destination): Promise<void> {
  const { url, environment } = destination;
  const server = await new Server({ flags: ["--backup", url], environment }).start();
  const acknowledgedMs: number[] = [];
  let client = await server.client();
  const write = async (): Promise<void> => {
    await client.call("SET", `<${acknowledgedMs.length}>`, "secret value");
    acknowledgedMs.push(Date.now());
  };
  const field = async (name: string): Promise<string> =>
    new RegExp(`${name}:(\\w+)`).exec(String(await client.call("INFO", "persistence")))?.[1] ?? "";
  const writeUntilShipped = async (): Promise<void> => {
    await write();
    const index = Number(await field("applied_index"));
    await until(async () => {
      await write();
      const isShipped = Number(await field("backup_shipped_index")) >= index;
      return isShipped && (await field("backup_state")) === "current";
    });
  };
  // The entries before the first base are not read.
  await until(async () => (await field("backup_state")) === "current");
  for (let round = 0; round < sized(1, 10); round++) await writeUntilShipped();
  await server.kill();
  const firstLostMs = acknowledgedMs[await countIn(destination, server)] ?? Date.now();
  expect((acknowledgedMs.at(-1) ?? 0) - firstLostMs).toBeLessThan(lossMsMax);
  const old = join(temporaryFolder(), "old");
  cpSync(server.dataDir, old, { recursive: true });

  client = await (await server.start()).client();
  await writeUntilShipped();
  destination.fail(true);
  for (let nth = 0; nth < 50; nth++) await write();
  await client.call("SAVE");
  destination.fail(false);
  await writeUntilShipped();
  expect((await server.stop()).status).toBe(0);
  expect(await countIn(destination, server)).toBe(acknowledgedMs.length);

  const flags = ["--backup", url, "--backup-required"];
  const copy = new Server({ dataDir: old, kek: server.kek, flags, environment });
  let refusal = { status: 0 as number | null, output: "" };
  // On a busy machine the answer may come too late.
  await until(async () => {
    refusal = await copy.refused();
    return !refusal.output.includes("DESTINATION_UNREACHABLE");
  });
  expect(refusal).toEqual({ status: 1, output: expect.stringContaining("BACKUP_AHEAD") });
}

test("backup: a directory is close behind, and survives faults", () => survives(directory()));

test("backup: a bucket is close behind, and survives faults", { tags: "minio" }, async () =>
  survives(await bucket()),
);

test("backup: a directory that hangs delays no start, reload or stop for long", {
  tags: "fuse",
}, async () => {
  const { volume, prefix } = hangingVolume();
  // A new database would wait for the directory.
  const server = await new Server({ prefix }).start();
  await server.stop();
  server.flags = ["--backup", `${volume}/backup`];
  await server.start();
  const client = await server.client();
  server.process?.signal("SIGHUP");
  await server.untilPrinted("the configuration was reloaded");
  expect(String(await client.call("SET", "key", "value"))).toBe("OK");
  expect((await server.stop()).status).toBe(0);
});

test("backup: a directory inside the data directory is refused, even through a link", async () => {
  const server = new Server({ dataDir: temporaryFolder() });
  symlinkSync(server.dataDir, join(server.folder, "link"));
  server.flags = ["--backup", join(server.folder, "link/backup")];
  expect((await server.refused()).output).toContain("backup must be outside the data directory");
});
