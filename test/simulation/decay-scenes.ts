/**
 * Plays each kind of corruption once, in a healthy group. A random bit mostly hits a record that
 * clients soon overwrite, so it rarely needs a repair. The usual checks judge the outcome.
 * @module
 */
import { recordsOfSize } from "../../src/node/testing/corruption.ts";
import { type Clients, secret } from "./clients.ts";
import type { Group } from "./cluster.ts";
import { flushInTurn } from "./decay.ts";
import { requireHealth, requireRepair } from "./heal.ts";
import type { Machine } from "./machine.ts";

/** No other value has this size. */
const coldBytes = 9000;
/** Only one member of etcd is corrupted, and only in some entries. */
const restarts = 6;

export async function playDecayScenes(group: Group, clients: Clients): Promise<void> {
  const { cluster, machines } = group;
  const { world, decay } = cluster;
  const [first, second] = machines;
  /** A machine is corrupted only while another store contains its own. */
  const flushFrom = (one: Machine) => flushInTurn([one, ...machines.filter((any) => any !== one)]);
  const repair = () => requireRepair(group, clients);

  await clients.send(group.leaders[0], "set", `${clients.prefix}cold`, secret.padEnd(coldBytes));
  await requireHealth(group, clients);
  await flushFrom(first);
  for (const { path, at, length } of recordsOfSize(first.disk, coldBytes))
    decay.flip(first, "segment", path, at + (length >> 1));
  await repair();

  await flushFrom(second);
  decay.flip(second, "MANIFEST");
  second.kill({ kind: "kept" });
  await repair();

  await decay.flipBeforeSnapshot(group);
  await repair();
  await decay.flipBeforeBase(group);
  await repair();

  decay.flipInEtcd();
  for (let n = 0; n < restarts; n++) {
    await world.pick(machines).stop();
    await requireHealth(group, clients);
  }
}
