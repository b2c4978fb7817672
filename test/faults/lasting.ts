/**
 * Checks that a cluster with its own etcd keeps serving during a fault of the leader's machine.
 * Of five machines, a second one is off during that time.
 * The random faults cannot show this, because they end within seconds.
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import type { FaultCluster } from "./cluster.ts";
import { ask } from "./healing.ts";
import { machinePorts } from "./machines.ts";
import type { LinkState, Network } from "./network.ts";
import { nodes, seed, toleratedFailures } from "./options.ts";

/** Longer than any lease, so that no success can rest on one from before the fault. */
const servingMs = 8000;
const waitMsMax = 90_000;

/** Begins a fault. @returns a function that ends it. */
type LastingFault = () => Promise<() => void>;

function faultsOf(cluster: FaultCluster, network: Network, [leader, ...others]: string[]) {
  const pause = (target: string) => async () => {
    cluster.signal(target, "SIGSTOP");
    return () => cluster.signal(target, "SIGCONT");
  };
  const cut =
    (from: string[], port = 0) =>
    async () => {
      const set = (state: LinkState): void => {
        for (const other of from) network.link(other, leader, state);
      };
      set({ lossPercent: 100, port });
      return () => set({});
    };
  const [, etcdClients, etcdPeers] = machinePorts;
  return Object.entries<LastingFault>({
    "is off": () => cluster.switchOff(leader),
    "has a paused etcd": pause(`${leader}/etcd`),
    [`does not hear ${others[0]}`]: cut([others[0]]),
    "has a member that hears no other": cut(others, etcdPeers),
    "hears no other machine": cut(others),
    "has a paused supervisor": pause(`${leader}/supervisor`),
    "is paused": pause(leader),
    "reaches only its own member": cut(others, etcdClients),
    "has a paused node": pause(`${leader}/node`),
  });
}

/** Each round has the next fault. @returns what went wrong. */
export async function checkLastingFault(
  cluster: FaultCluster,
  network: Network,
  round: number,
  note: (text: string) => void,
): Promise<string[]> {
  const roles = await Promise.all(nodes.map((name) => ask(network.address(name), ["ROLE"])));
  const leader = nodes.find((_, n) => String(roles[n]).startsWith("master")) ?? nodes[0];
  const others = nodes.filter((name) => name !== leader);
  const faults = faultsOf(cluster, network, [leader, ...others]);
  const [what, begin] = faults[(seed + round) % faults.length];
  const second = toleratedFailures > 1 ? others[2 + (round % 2)] : null;
  const [end, start] = await Promise.all([
    begin(),
    second === null ? null : cluster.switchOff(second),
  ]);
  const beginMs = performance.now();
  let reply: unknown;
  let failedMs = 0;
  for (let ms = 0; ms < failedMs + servingMs && failedMs < waitMsMax; await delay(200)) {
    reply = await ask(network.address(others[1]), ["SET", "probe", "1"]);
    ms = Math.round(performance.now() - beginMs);
    if (reply !== "OK") failedMs = ms;
  }
  end();
  start?.();
  const also = second === null ? "" : ` and ${second} is off`;
  const text = `while ${leader} ${what}${also}, ${others[1]}`;
  if (reply !== "OK") return [`${text} answers a write with ${reply}`];
  note(`${text} executes every write that is sent after ${failedMs} ms`);
  return [];
}
