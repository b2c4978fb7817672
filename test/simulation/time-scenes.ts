/**
 * Plays each hazard to the group's time once, in a healthy group. Among random faults, these are
 * too rare, and other faults often excuse their effects. The usual checks judge the outcome.
 * @module
 */
import { inventLiveness } from "./attacks.ts";
import { type Clients, secret } from "./clients.ts";
import { etcdRoot, type Group } from "./cluster.ts";
import type { ExpiryClients } from "./expiry-clients.ts";
import { requireHealth } from "./heal.ts";
import type { Machine } from "./machine.ts";

/** Below every limit, so that only the vote protects against it. */
const believableMs = 4 * 60_000;
const yearMs = 365 * 86_400_000;

export async function playTimeScenes(group: Group, clients: Clients, leases: ExpiryClients) {
  const { cluster, clocks, machines } = group;
  const { world, plan } = cluster;
  const withClocks = async (wrong: readonly Machine[], skewMs: number, failsOver = false) => {
    const correct = clocks.set(wrong, skewMs);
    await world.sleep(plan.log.validMs);
    for (const leader of group.leaders) {
      await clients.send(leader, "set", `${clients.prefix}time`, secret);
      if (failsOver) await leader.stop();
    }
    correct();
    await world.sleep(plan.log.validMs);
    await requireHealth(group, clients);
  };
  await leases.hold("renewal");
  leases.check();
  await withClocks(group.leaders, believableMs);
  const followers = machines.filter((one) => !group.leaders.includes(one));
  await withClocks([world.pick(followers)], believableMs, true);
  await withClocks(machines, yearMs);
  const { store } = group.home;
  const key = store.below(etcdRoot).find((one) => one.key.endsWith("/leader"))?.key as string;
  store.write(key, Buffer.from(inventLiveness(store, key.replace(/leader$/, ""), world)));
  await world.sleep(2 * plan.log.validMs);
  await requireHealth(group, clients);
}
