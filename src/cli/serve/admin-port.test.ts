// Goal: the admin token goes to its own node, even while a node starts after one that was killed,
// because another program may have the old address by then.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Random } from "../../base/ports.ts";
import { stateFolderOf } from "../../node/state-directory.ts";
import { systemRandom } from "../../platform/crypto/random.ts";
import { NodeDisk } from "../../platform/disk/disk.ts";
import { systemClock } from "../../platform/process/clock.ts";
import { randomOf } from "../../platform/testing/random.ts";
import { systemVolumes } from "../../platform/volumes/volumes.ts";
import { findNode } from "../../servers/admin/find.ts";
import { readRunFile, tokenFile, writeRunFile } from "../../servers/admin/run-file.ts";
import { NodeDouble } from "../../servers/admin/testing/double.ts";
import { resolveSettings } from "../../setup/resolve.ts";
import { openAdminPort } from "./admin-port.ts";
import { openLogger } from "./logger.ts";
import { StartProgress } from "./progress.ts";

const stale = "http://127.0.0.1:9";

class RacingDisk extends NodeDisk {
  race: (path: string) => void = () => {};

  override readFile(path: string): Buffer {
    this.race(path);
    return super.readFile(path);
  }
}

test("confidentiality: no new token goes to the address of a killed node", async () => {
  const folder = mkdtempSync(join(tmpdir(), "adminport-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const dataDir = join(folder, "data");
  const stateDir = join(folder, "state");
  const disk = new RacingDisk();
  const own = stateFolderOf(stateDir, dataDir);
  // By another path, such as a link.
  const other = stateFolderOf(stateDir, join(folder, "link"));
  for (const path of [dataDir, own, other]) disk.makeDirectory(path);
  for (const one of [own, other]) writeRunFile(disk, one, dataDir, { pid: 1, url: stale });
  const warnings: unknown[] = [];
  const random: Random = randomOf((count) => {
    warnings.push(readRunFile(disk, own));
    return systemRandom.public(count);
  });
  const flags = { "data-dir": dataDir, "state-dir": stateDir, "admin-port": "0" };
  const { settings } = resolveSettings({ flags, environment: {} });
  const out = (): void => {};
  const context = {
    disk,
    volumes: systemVolumes,
    random,
    clock: systemClock,
    out,
    err: out,
    environment: {},
    home: "",
  };
  const logger = openLogger("silent");
  const progress = new StartProgress(systemClock, logger);
  const port = await openAdminPort(
    context,
    { settings, dataDir, auditLog: null, progress },
    logger,
  );
  port.attach({
    backend: new NodeDouble(),
    listens: () => true,
    commands: () => null,
    queues: () => null,
  });
  onTestFinished(() => port.close());
  expect(warnings).toEqual([null, null]);
  expect(readRunFile(disk, other)).toBeNull();

  // A command that read the old address finds the new token.
  writeRunFile(disk, own, dataDir, { pid: 1, url: stale });
  disk.race = (path) => {
    if (path !== tokenFile(own)) return;
    disk.race = () => {};
    writeRunFile(disk, own, dataDir, { pid: 2, url: port.url });
  };
  expect(() => findNode(disk, stateDir, dataDir)).toThrow(/ADMIN_NOT_RUNNING/);
  expect(findNode(disk, stateDir, dataDir).url).toBe(port.url);
});
