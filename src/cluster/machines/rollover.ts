/**
 * Replaces etcd's certificate authority while the cluster is running. First all machines adopt the
 * new authority, then they restart their etcd members one at a time to stop trusting the old one,
 * and finally they drop the certificates that link the two authorities. The next step can always be
 * derived from the machines' configuration files, so any node can continue after an interruption.
 * An attacker with an old certificate can read etcd until the last restart, so the new authority's
 * secret never passes through etcd: it is sent directly between nodes, encrypted by the KEKs. See
 * docs/design/recovery.md#authority-rollover.
 * @module
 */
import { createHmac } from "node:crypto";
import { StrongroomError } from "../../base/errors.ts";
import { labels } from "../../base/labels.ts";
import { activeKey } from "../../control/document.ts";
import { inMemberFileTurn, wrapWith } from "../../key-management/member-files.ts";
import type {
  LocalMachine,
  MachineStatus,
  NewAuthority,
  RolloverProgress,
} from "../../replica/api/machine-api.ts";
import type { NodeContext } from "../../replica/node-context.ts";
import { definePeerCall } from "../../replica/peers/peer-call.ts";
import { errorAtNode } from "../../replica/peers/peers.ts";
import type { Replica } from "../../replica/replica.ts";
import { unwrapSecret, wrapSecret } from "./member-file.ts";
import { predecessorsAfter } from "./successor.ts";

/** A machine's certificate authority, and how far the machine has got in switching to it. */
interface Held extends Omit<NewAuthority, "secret"> {
  /** Identifies the certificate authority. It is derived from the authority's secret. */
  readonly id: string;
  readonly phase: "adopted" | "restarted" | "finished";
}

/**
 * One step that a machine performs while etcd's certificate authority is being replaced. For
 * `create`, `authority` is the old authority; for the other steps, it is the new one.
 */
type Step =
  | { readonly kind: "report" }
  | { readonly kind: "create" | "adopt" | "restart" | "finish"; readonly authority: Held };

const texts = {
  create: "has created a new certificate authority for etcd",
  adopt: "has received the new authority",
  restart: "no longer trusts the old authority",
  finish: "",
} as const;

function heldBy({ file, secret }: LocalMachine): Held {
  const { serial = 0, wrapped, predecessors = [], rollover } = file;
  const id = createHmac("sha256", secret).update(labels.etcdAuthorityId).digest("hex");
  const phase = rollover === undefined ? "finished" : rollover.trusted ? "adopted" : "restarted";
  return { serial, wrapped, predecessors, id, phase };
}

/**
 * Orders two certificate authorities. A machine adopts only one that is newer than its own, so that
 * all machines end up with the same authority even if two replacements run at once.
 */
const isNewer = (one: Held, other: Held): boolean =>
  one.serial === other.serial ? one.id > other.id : one.serial > other.serial;

async function create(node: NodeContext, local: LocalMachine, serial: number): Promise<void> {
  const { document } = node.keeper;
  const copies = document.keys.get(activeKey(document, "peer"))?.wrappedKeys ?? [];
  const kekIds = copies.map(({ kekId }) => kekId);
  const secret = node.random.secret(32, "authority");
  try {
    const wrap: LocalMachine["wrap"] = (kek) => wrapSecret(secret, local.file.etcdId, kek);
    const { fresh: wrapped } = await wrapWith(node, { wrap }, kekIds);
    await local.adopt({ serial, wrapped, predecessors: predecessorsAfter(local, secret), secret });
  } finally {
    secret.fill(0);
  }
}

/**
 * Performs one step of replacing etcd's certificate authority on this machine, unless the step has
 * already been done or a newer replacement has superseded it.
 */
async function take(node: NodeContext, local: LocalMachine, step: Step): Promise<void> {
  if (step.kind === "report") return;
  const { kind, authority } = step;
  const own = heldBy(local);
  if (own.id === authority.id) {
    if (kind === "create" && own.phase === "finished")
      await create(node, local, authority.serial + 1);
    if (kind === "restart" && own.phase === "adopted") await local.distrustFormer();
    if (kind === "finish" && own.phase === "restarted") await local.update({ rollover: undefined });
  } else if (kind === "adopt" && isNewer(authority, own)) {
    const { serial, wrapped, predecessors } = authority;
    const secret = await unwrapSecret({ ...local.file, wrapped }, node.kekSet.keks);
    await local.adopt({ serial, wrapped, predecessors, secret }).finally(() => secret.fill(0));
  }
}

export const rolloverCall = definePeerCall(
  "authority-rollover",
  { idempotent: true },
  async ({ node }: Pick<Replica, "node">, step: Step): Promise<Held> => {
    const local = node.cluster?.machine;
    if (local === undefined) throw new StrongroomError("PEER_REFUSED", "it has no supervisor");
    return inMemberFileTurn(local, async () => {
      await take(node, local, step);
      return heldBy(local);
    });
  },
);

type Machine = Pick<MachineStatus, "address" | "nodeId" | "isMemberUp" | "isNodeUp">;

const incomplete = ({ address }: Machine, why: string) =>
  new StrongroomError("LOCKOUT_NEEDS_MACHINE", `machine ${address} ${why}`);

/**
 * Throws unless the machine is up. Replacing the certificate authority restarts each etcd member,
 * and a restart while another member is down could cost etcd its majority.
 */
function requireUp(machine: Machine): void {
  const { address, isMemberUp, isNodeUp } = machine;
  const advice = `start it, or run \`strongroom cluster remove ${address}\``;
  if (!isMemberUp && !isNodeUp) throw incomplete(machine, `is down; ${advice}`);
  if (!isMemberUp) throw incomplete(machine, "is waiting for its etcd member");
  if (!isNodeUp) throw incomplete(machine, "is waiting for its node");
}

/**
 * Performs the next step of replacing etcd's certificate authority, on whichever machine is due.
 * See `Machines.replaceAuthority`.
 * @param machines - All members of etcd.
 */
export async function advanceRollover(
  peers: Pick<NodeContext["peers"], "atNode">,
  machines: readonly Machine[],
  serialMin: number,
): Promise<RolloverProgress> {
  const send = (to: Machine, step: Step): Promise<Held> =>
    peers
      .atNode({ nodeId: to.nodeId, peerAddress: to.address }, rolloverCall, step)
      .catch((error) => {
        throw errorAtNode(error, to.nodeId);
      });
  for (const machine of machines) requireUp(machine);
  const all = await Promise.all(machines.map((one) => send(one, { kind: "report" })));
  const authority = all.reduce((one, other) => (isNewer(other, one) ? other : one));
  const { serial } = authority;
  const due = [
    ["adopt", all.findIndex(({ id }) => id !== authority.id)],
    ["restart", all.findIndex(({ phase }) => phase === "adopted")],
    ["finish", all.findIndex(({ phase }) => phase === "restarted")],
    ["create", serial < serialMin ? 0 : -1],
  ] as const;
  const next = due.find(([, at]) => at >= 0);
  if (next === undefined) return { serial, isDone: true, progress: "" };
  const [kind, at] = next;
  await send(machines[at], { kind, authority });
  const progress = texts[kind] && `machine ${machines[at].address} ${texts[kind]}`;
  return { serial, isDone: false, progress };
}
