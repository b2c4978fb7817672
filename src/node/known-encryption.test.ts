// Goal: an encrypted database is never replaced by an attacker's plaintext, whatever `--encryption`
// says: `migrate` may still stand in the unit file long after the migration.
// Method: a database in clear that has the cluster id of the encrypted one, in its place.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { readKeyringFile } from "../control/keeper.ts";
import { systemRandom } from "../platform/crypto/random.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { randomOf } from "../platform/testing/random.ts";
import { rewriteFile } from "../storage/store/testing/faults.ts";
import { fresh, openTestNode } from "./testing/harness.ts";

/** A disk with a database in clear of this cluster. */
async function forged(cluster: Buffer): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  const random = randomOf((n: number) => (n === 16 ? cluster : systemRandom.public(n)));
  const node = await openTestNode(disk, { encryption: "off" }, { random });
  await node.run("set", "who", "attacker");
  await node.node.close();
  return disk;
}

test("known: an encrypted database is not exchanged for one in clear", async () => {
  const disk = new MemoryDisk();
  const victim = await openTestNode(disk, { encryption: "off" });
  await victim.node.keys.bootstrap(fresh());
  await victim.node.close();
  await (await openTestNode(disk, { encryption: "migrate" })).node.close();
  const cluster = readKeyringFile(disk, "/data")?.document.cluster as Buffer;
  const attacker = await forged(cluster);
  for (const path of disk.contents().keys()) if (path.startsWith("/data/")) disk.unlink(path);
  for (const [path, bytes] of attacker.contents())
    if (path.startsWith("/data/")) rewriteFile(disk, path, bytes);
  for (const encryption of ["on", "migrate", "off"] as const)
    await expect(openTestNode(disk, { encryption })).rejects.toMatchObject({
      code: encryption === "on" ? "ENCRYPTION_ON_OVER_CLEAR" : "DATA_DIR_EXCHANGED",
    });
});
