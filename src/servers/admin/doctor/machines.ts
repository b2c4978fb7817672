/**
 * Finds problems in a cluster that runs its own etcd. Its operator manages machines, and has
 * neither etcd's tools nor its settings.
 * @module
 */
import { describeTolerance, type MachineCondition } from "../../../replica/api/machine-api.ts";
import { machinesMax, majorityOf, votersMin } from "../../../storage/log/etcd/members/plan.ts";
import type { EtcdReport, MachineReport } from "../client.ts";
import type { Problem } from "./problem.ts";

type Machine = MachineReport["machines"][number];

const replace = (address: string): string =>
  `run \`strongroom cluster join TOKEN --announce HOST --replace ${address}\` on a new machine`;

/** Says how many machines the cluster can lose. */
export function failoverVerdict({ failoverProblem, toleratedFailures }: MachineReport): string {
  if (failoverProblem === "") return `the cluster can lose ${describeTolerance(toleratedFailures)}`;
  return `the cluster cannot afford to lose a machine, because ${failoverProblem}`;
}

function problemOf({ address, isVoter, condition }: Machine, all: readonly Machine[]): Problem[] {
  const first = condition === "down" ? "" : "stop it, and ";
  const remove = `${first}run \`strongroom cluster remove ${address}\``;
  const others = all.filter((one) => one.address !== address);
  // No machine can join while another voter is dead.
  const isDead = (one: Machine) => one.isVoter && ["down", "not voting"].includes(one.condition);
  const mayJoin = others.length < machinesMax && !others.some(isDead);
  const ifGone = isVoter && mayJoin ? replace(address) : remove;
  const texts: Record<MachineCondition, [what: string, todo: string] | null> = {
    up: null,
    "read replica": null,
    joining: null,
    down: [
      "is down or cut off",
      `start it, and check the network. If it is permanently gone, ${ifGone}`,
    ],
    "not voting": [
      "is running, but does not vote",
      "read its log, and check its disk and the ports between the machines. If it cannot be " +
        `repaired, ${ifGone}`,
    ],
    "node down": ["votes, but its node is not responding", "read its log, and check its peer port"],
    "node not ready": ["has a node that could not take over", "if this persists, read its log"],
  };
  const text = texts[condition as MachineCondition];
  return text ? [{ what: `machine ${address} ${text[0]}`, todo: text[1] }] : [];
}

function lostMajority(machines: readonly Machine[]): Problem {
  const down = machines.filter(({ condition }) => condition === "down").map((one) => one.address);
  const what = "the cluster has no majority, or this machine is cut off from it";
  const voters = machines.filter(({ isVoter }) => isVoter);
  const left = voters.filter(({ address }) => !down.includes(address));
  // A recovery refuses to run beside other machines with which this one could form a majority.
  const couldVote = down.length < machines.length - 1 && left.length >= majorityOf(voters.length);
  if (down.length === 0 || couldVote)
    return { what, todo: "start all machines, read their logs, and check the ports between them" };
  // A machine that has started without a majority does not respond either.
  const ofSurvivors =
    machines.length > votersMin
      ? ". Omit any machine that has survived, even if it does not respond, and run the command " +
        "on each survivor"
      : "";
  return {
    what: `${what} (no response from ${down.join(", ")})`,
    todo:
      "start those machines, and check the network. Only if they are permanently gone, run " +
      `\`strongroom cluster recover --lost ${down.join()} --yes\` with the settings of \`serve\`` +
      ofSurvivors,
  };
}

/** @param isAlmostFull - True if writes will soon stop for lack of space in etcd. */
export function machineProblems(
  report: MachineReport,
  { alarms, copies }: Pick<EtcdReport, "alarms" | "copies">,
  isAlmostFull: boolean,
): Problem[] {
  const { machines, hasMajority, failoverProblem } = report;
  if (!hasMajority) return [lostMajority(machines)];
  const todo =
    machines.length < votersMin
      ? "add machines with `strongroom cluster join` and the output of `strongroom cluster token`"
      : "do not stop or restart a working machine until this is resolved";
  const found: Problem[] = failoverProblem === "" ? [] : [{ what: failoverVerdict(report), todo }];
  found.push(...machines.flatMap((one) => problemOf(one, machines)));
  if (report.isReplacingAuthority)
    found.push({
      what: "a lockout has not finished, so a stolen machine may still reach the cluster's log",
      todo: "unless it is running, repeat `strongroom keys lockout --leaked KEK`",
    });
  const freeing =
    `keep at least ${copies} nodes running, and check their disks, ` +
    "so that they can trim the log";
  if (alarms.some(({ kind }) => kind === "NOSPACE"))
    found.push({ what: "the cluster's log is full, so all writes are refused", todo: freeing });
  else if (isAlmostFull)
    found.push({
      what: "the cluster's log is near or at the size at which writes stop",
      todo: freeing,
    });
  for (const { member } of alarms.filter(({ kind }) => kind !== "NOSPACE")) {
    // A member's name is its machine's address, with hyphens for the punctuation.
    const owner = machines.find(({ address }) => address.replace(/[^\w.]+/g, "-") === member);
    found.push({
      what: `machine ${owner?.address ?? member} has a corrupted copy of the log`,
      todo:
        "stop all machines, and run `strongroom cluster recover --lost OTHERS --yes` on another " +
        "one, with the addresses of all others (docs/operations/recovery.md)",
    });
  }
  return found;
}
