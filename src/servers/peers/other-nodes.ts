/**
 * Sends the parts of a server command to the other live nodes of the group. Hazards: a node that
 * hangs must not delay every report until it is declared dead, and many clients that ask for a
 * large report at once must not each hold a copy of it in memory.
 * @module
 */
import { isStrongroomError } from "../../base/errors.ts";
import { withTimeout } from "../../base/timeout.ts";
import { waitUntil } from "../../base/wait-until.ts";
import { keepAliveTime, systemScheduler } from "../../platform/process/scheduler.ts";
import type { ClusterView } from "../../replica/api/peer-api.ts";
import type { PeerCall } from "../../replica/peers/peer-call.ts";
import type { Peers } from "../../replica/peers/peers.ts";
import { liveOthers, type Member } from "../../storage/log/cluster-log.ts";
import type { Answers, OtherNodes } from "../redis/cluster-api.ts";

const reportMsMax = 2000;
const changeMsMax = 5000;
/** A stopping node closes its peer port shortly before it leaves the group, and has no clients. */
const leaveWait = { pollMs: 20, deadlineMs: 2000 } as const;

/** The reports of one kind, which run one after another. */
interface Rounds {
  last: Promise<unknown>;
  /** Rounds that have not started, by their request. Clients with the same request share one. */
  readonly waiting: Map<string, Promise<Answers<unknown>>>;
  /** The incarnations that have not answered an earlier round yet. */
  readonly late: Set<string>;
}

async function collect<Result>(
  members: readonly Member[],
  ask: (member: Member) => Promise<Result>,
): Promise<Answers<Result>> {
  const results = new Map<string, Result>();
  const failures = new Map<string, string>();
  for (const [n, outcome] of (await Promise.allSettled(members.map(ask))).entries()) {
    const { nodeId } = members[n];
    if (outcome.status === "fulfilled") results.set(nodeId, outcome.value);
    // Only a node that has not finished opening its client ports declines these calls.
    else if (!isStrongroomError(outcome.reason, "PEER_BEHIND"))
      failures.set(nodeId, outcome.reason.message);
  }
  return { results, failures, isComplete: results.size === members.length };
}

function tooLate(): never {
  throw new Error("it has not replied in time");
}

export class OtherNodeCalls implements OtherNodes {
  private readonly view: ClusterView;
  private readonly peers: Pick<Peers, "atNode">;
  /** By the name of the call. */
  private readonly rounds = new Map<string, Rounds>();

  constructor(view: ClusterView, peers: Pick<Peers, "atNode">) {
    this.view = view;
    this.peers = peers;
  }

  /** Each node appears once, even if one of its earlier processes is still listed. */
  private get members(): Member[] {
    const byId = new Map(liveOthers(this.view).map((member) => [member.nodeId, member]));
    byId.delete(this.view.self.nodeId);
    return [...byId.values()];
  }

  async change<Request, Result>(
    call: PeerCall<never, Request, Result>,
    request: Request,
    nodeIds?: readonly string[],
  ): Promise<Answers<Result>> {
    const members = this.members.filter(({ nodeId }) => nodeIds?.includes(nodeId) ?? true);
    const closedPorts = new Set<string>();
    const answers = await collect(members, (member) =>
      this.peers.atNode(member, call, request, { timeoutMs: changeMsMax }).catch((error) => {
        if (isStrongroomError(error) && error.facts.systemCode === "ECONNREFUSED")
          closedPorts.add(member.nodeId);
        throw error;
      }),
    );
    const open = () =>
      [...answers.failures].filter(([id]) => this.mayServe(id, closedPorts.has(id)));
    await waitUntil(keepAliveTime, leaveWait, () => open().length === 0);
    return { ...answers, failures: new Map(open()) };
  }

  /** False if the node of a failed call has left, or has opened neither its store nor its port. */
  private mayServe(id: string, isPortClosed: boolean): boolean {
    const member = this.members.find(({ nodeId }) => nodeId === id);
    return member !== undefined && (member.index !== undefined || !isPortClosed);
  }

  report<Request, Result>(
    call: PeerCall<never, Request, Result>,
    request: Request,
    waitMs = reportMsMax,
  ): Promise<Answers<Result>> {
    const rounds = this.roundsOf(call.name);
    const { waiting, late } = rounds;
    const key = JSON.stringify(request);
    const shared = waiting.get(key);
    if (shared !== undefined) return shared as Promise<Answers<Result>>;
    const ask = async (member: Member): Promise<Result> => {
      if (late.has(member.incarnation)) tooLate();
      late.add(member.incarnation);
      const reply = this.peers
        .atNode(member, call, request, {})
        .finally(() => late.delete(member.incarnation));
      return withTimeout(systemScheduler, waitMs, reply, tooLate);
    };
    const round = rounds.last.then(() => {
      waiting.delete(key);
      return collect(this.members, ask);
    });
    waiting.set(key, round);
    // The answers may contain user data, which must not stay in memory.
    rounds.last = round.then(() => {});
    return round;
  }

  private roundsOf(name: string): Rounds {
    if (!this.rounds.has(name))
      this.rounds.set(name, { last: Promise.resolve(), waiting: new Map(), late: new Set() });
    return this.rounds.get(name) as Rounds;
  }
}
