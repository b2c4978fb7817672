// Goal: the main promises hold for a real node, with and without the addon: it loses no
// acknowledged write, and once it is encrypted, no file or log line contains a key name or a value.
// Method: take one database through a migration to encryption, a SIGKILL, key rotations and a
// restore, using only the command line and a client.

import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { inClear } from "../support/in-clear.ts";
import { searchableFiles } from "../support/inner-files.ts";
import { Server, stateDir } from "../support/server.ts";

const canary = "SmokeCanary";

async function call(server: Server, name: string, ...args: string[]): Promise<unknown> {
  const client = await server.client();
  return client.call(name, ...args).finally(() => client.close());
}

/** A list shows both a lost and a repeated write. */
class Journal {
  private readonly acknowledged: string[] = [];

  async append(server: Server): Promise<void> {
    for (let n = 0; n < 20; n++) {
      const value = `${canary}Value${this.acknowledged.length}`.padEnd(500, ".");
      await call(server, "RPUSH", `${canary}Name`, value);
      this.acknowledged.push(value);
    }
  }

  async check(server: Server): Promise<void> {
    expect(await call(server, "LRANGE", `${canary}Name`, "0", "-1")).toEqual(this.acknowledged);
  }
}

async function operate(server: Server, command: string, ...args: string[]): Promise<void> {
  const { status, output } = await server.run(command, ...args);
  expect(status, output).toBe(0);
}

/** The files of a stopped node that contain the canary. Its output must never contain it. */
function plaintextFiles(server: Server): string[] {
  expect(server.process?.output).not.toContain(canary);
  return [...searchableFiles(server.kek, server.folder, stateDir)]
    .filter(([, bytes]) => bytes.includes(canary))
    .map(([path]) => path);
}

async function migrate(server: Server, journal: Journal): Promise<void> {
  await journal.append(await server.start());
  await server.kill();
  expect(plaintextFiles(server)).not.toEqual([]);
  await server.start();
  await operate(server, "encryption", "bootstrap");
  await operate(server, "encryption", "enable-storage");
  await journal.append(server);
  await operate(server, "keys", "rewrite", "0", "--wait");
  await operate(server, "encryption", "enable-log");
  await journal.append(server);
  await server.kill();
  expect(plaintextFiles(server)).toEqual([]);
}

async function rotate(server: Server, journal: Journal): Promise<void> {
  const before = (await server.status()).keys.map(({ id }) => id);
  for (const purpose of ["storage", "log"]) {
    await operate(server, "keys", "rotate", purpose);
    await journal.append(server);
  }
  expect((await server.status()).keys.filter(({ id }) => !before.includes(id))).toMatchObject([
    { purpose: "storage", state: "active" },
    { purpose: "log", state: "active" },
  ]);
}

for (const primitives of ["native", "node"])
  test(`smoke: a node is encrypted, killed, rotated and restored (${primitives} primitives)`, {
    tags: primitives === "native" ? ["addon", "slow"] : [],
  }, async () => {
    if (primitives === "node") vi.stubEnv("STRONGROOM_NATIVE", "off");
    onTestFinished(() => void vi.unstubAllEnvs());
    const journal = new Journal();
    const server = new Server({ flags: inClear });
    await migrate(server, journal);

    const backup = ["--backup", join(server.folder, "backup")];
    server.flags = backup;
    await journal.check(await server.start());
    expect(await server.status()).toMatchObject({ primitives });
    await until(async () => /backup_state:current/.test(`${await call(server, "INFO")}`));
    await rotate(server, journal);
    expect((await server.stop()).status).toBe(0);
    expect(plaintextFiles(server)).toEqual([]);

    const restored = new Server({ kek: server.kek });
    await operate(restored, "backup", "restore", ...backup);
    await journal.check(await restored.start());
    expect((await restored.stop()).status).toBe(0);
    await operate(restored, "verify");
    expect(plaintextFiles(restored)).toEqual([]);
  });
