/**
 * Sends the calls of `peer-call.ts` to other nodes, and answers theirs. A call that is addressed to
 * this node runs directly, and a node without a cluster is the leader and only member of group 0,
 * so callers need no special cases.
 *
 * Hazard: after a lost reply, the handler may or may not have run, and a second attempt could apply
 * a write twice. So a call is retried only if it is idempotent, or if its handler has certainly not
 * started: the connection failed, or the other node declined the call.
 * @module
 */
import { assert } from "../../base/assert.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { type Failures, type RetryPorts, retry } from "../../base/retry.ts";
import { abortable, withTimeout } from "../../base/timeout.ts";
import type { ClusterGroups } from "../../storage/log/cluster-groups.ts";
import { type ClusterLog, liveOthers, type Member } from "../../storage/log/cluster-log.ts";
import type { PeerCall } from "./peer-call.ts";
import { decodeMessage, encodeMessage } from "./peer-message.ts";
import type { LocalPeer, PeerAddress, PeerNetwork, SentRequest } from "./peer-network.ts";

/** A failover usually takes less than 3 seconds. */
const leaderWaitMs = 5000;
const retryMs = 50;

/** The errors that an idempotent call can fail with during a failover. */
const failoverErrors = [
  "CLUSTER_NO_LEADER",
  "NODE_NOT_LEADER",
  "NODE_STOPPING",
  "PEER_UNREACHABLE",
] as const;

/** The cluster as this node currently sees it. */
export interface Topology extends Pick<ClusterLog, "self" | "members" | "leader"> {
  /** See `ClusterView.leads`. */
  readonly leads: boolean;
  /** All groups of the cluster, or null if this group is the only one. */
  readonly groups: ClusterGroups | null;
}

interface PeerCallOptions {
  /** How long `atLeader` and `atGroup` wait for a leader (default: 5 s). 0 disables retries. */
  readonly waitMs?: number;
  /** Overrides the timeout of the call's definition. */
  readonly timeoutMs?: number;
  /** Cancels the call, which then throws the signal's reason, and aborts the handler's signal. */
  readonly signal?: AbortSignal;
  /**
   * Delays the abort of the handler's signal until `signal` is aborted, even after the reply. This
   * lets the other node account for a large reply until the client has read it.
   */
  readonly keepOpen?: boolean;
}

/** A call from the caller's point of view, for which the handler's context type is irrelevant. */
type Call<Request, Result> = PeerCall<never, Request, Result>;

/** The request may be omitted if the handler takes none. */
type Params<Request> =
  [request: Request, options?: PeerCallOptions] | (undefined extends Request ? [] : never);

interface RequestMessage {
  readonly name: string;
  /** If true, a node that is not the leader declines the call. */
  readonly toLeader: boolean;
  readonly request: unknown;
}

interface ReplyMessage {
  readonly result?: unknown;
  /** The reason why the handler was not started. */
  readonly declined?: "not-leader" | "not-served";
}

/**
 * Marks an attempt whose handler has definitely not started. This error never leaves the module.
 */
class NotStarted extends Error {
  readonly reason: unknown;

  constructor(reason: unknown) {
    super("the handler has not started");
    this.reason = reason;
  }
}

function unwrap(error: unknown): never {
  throw error instanceof NotStarted ? error.reason : error;
}

function notServed(name: string): NotStarted {
  return new NotStarted(new StrongroomError("PEER_BEHIND", `it does not serve "${name}" yet`));
}

/** Returns the same error with the node's id in its detail. */
export function errorAtNode(error: unknown, nodeId: string): unknown {
  if (!isStrongroomError(error)) return error;
  const options = { cause: error, facts: { ...error.facts, nodeId } };
  return new StrongroomError(error.code, `node ${nodeId}: ${error.detail}`, options);
}

function failAtNode(error: unknown, member: Member | null): never {
  throw member === null ? error : errorAtNode(error, member.nodeId);
}

export class Peers {
  /** Null for a node without a cluster. */
  readonly network: PeerNetwork | null;
  /** The number of calls that have arrived from other nodes. */
  received = 0;
  private readonly ports: RetryPorts;
  /** Keyed by call name. */
  private readonly served = new Map<string, { call: Call<never, unknown>; context: unknown }>();
  /** Null on a node without a cluster, and until `open` is called. */
  private topology: Topology | null = null;

  constructor(ports: Required<RetryPorts>, network: PeerNetwork | null) {
    this.ports = ports;
    this.network = network;
  }

  /** Starts answering other nodes. Until then, calls to them fail. */
  open(local: Omit<LocalPeer, "answer">, topology: Topology): Promise<void> {
    assert(this.network !== null && this.topology === null);
    this.topology = topology;
    return this.network.open({ ...local, answer: this.answer });
  }

  /** Registers calls, whose handlers get `context`. A later registration replaces the context. */
  serve<Context>(context: Context, calls: readonly PeerCall<Context, never, unknown>[]): void {
    for (const call of calls) {
      const known = this.served.get(call.name)?.call ?? call;
      assert(known === call, `two peer calls are named "${call.name}"`);
      this.served.set(call.name, { call, context });
    }
  }

  private get ownGroup(): number {
    return this.topology?.groups?.own ?? 0;
  }

  /** The leader of this node's group, or null if none is known. */
  get leader(): Member | null {
    return this.topology?.leader ?? null;
  }

  /** True if this node is the leader of the group and accepts writes. */
  leads(group = this.ownGroup): boolean {
    return group === this.ownGroup && (this.topology?.leads ?? this.network === null);
  }

  /**
   * Runs a call on one node, which may be this one. It makes a single attempt.
   * @throws the handler's error; PEER_BEHIND if the node does not serve the call yet;
   *   PEER_UNREACHABLE, after which the outcome is unknown.
   */
  async atNode<Request, Result>(
    to: PeerAddress,
    call: Call<Request, Result>,
    ...[request, options = {}]: Params<NoInfer<Request>>
  ): Promise<Result> {
    const isOwnGroup = (to.group ?? this.ownGroup) === this.ownGroup;
    const isSelf = isOwnGroup && to.nodeId === this.topology?.self.nodeId;
    const message = { name: call.name, toLeader: false, request };
    const attempt = isSelf ? this.runHere(message, options) : this.send(to, call, message, options);
    return (await attempt.catch(unwrap)) as Result;
  }

  /**
   * Runs a call on this node and on all other live nodes of its group, concurrently and once each.
   * @param onError - Returns a substitute for a node's result, or throws. `member` is null for this
   *   node. By default it throws the error, with the id of the other node in its detail.
   * @returns the results, starting with that of this node.
   */
  atEveryNode<Request, Result, Substitute = never>(
    call: Call<Request, Result>,
    request: NoInfer<Request>,
    onError: (error: unknown, member: Member | null) => Substitute = failAtNode,
  ): Promise<(Result | Substitute)[]> {
    const message = { name: call.name, toLeader: false, request };
    const others = this.topology === null ? [] : liveOthers(this.topology);
    const results = [null, ...others].map((member) => {
      const attempt =
        member === null ? this.runHere(message, {}) : this.send(member, call, message, {});
      return attempt.catch(unwrap).catch((error) => onError(error, member));
    });
    return Promise.all(results) as Promise<(Result | Substitute)[]>;
  }

  /** Like `atGroup`, for this node's own group. */
  atLeader<Request, Result>(
    call: Call<Request, Result>,
    ...params: Params<NoInfer<Request>>
  ): Promise<Result> {
    return this.atGroup<Request, Result>(this.ownGroup, call, ...params);
  }

  /**
   * Runs a call on the leader of a group, which may be this node. During a failover it waits for
   * the next leader.
   * @throws the handler's error; CLUSTER_NO_LEADER; PEER_UNREACHABLE, after which the outcome is
   *   unknown. An idempotent call throws the error of its last attempt.
   */
  async atGroup<Request, Result>(
    group: number,
    call: Call<Request, Result>,
    ...[request, options = {}]: Params<NoInfer<Request>>
  ): Promise<Result> {
    const { signal, waitMs = this.network === null ? 0 : leaderWaitMs } = options;
    const message = { name: call.name, toLeader: true, request };
    const retryIf = (error: Error, { elapsedMs, failingMs }: Failures): boolean => {
      if (!call.idempotent) return error instanceof NotStarted && elapsedMs < waitMs;
      // The handler may have run for minutes before its node failed.
      const isFailover = error instanceof NotStarted || isStrongroomError(error, ...failoverErrors);
      return isFailover && failingMs < waitMs;
    };
    const attempt = async (): Promise<unknown> =>
      this.leads(group)
        ? this.runHere(message, options)
        : this.send(this.leaderOf(group), call, message, options);
    try {
      const policy = { backoff: retryMs, retryIf, ...(signal && { signal }) };
      return (await retry(this.ports, policy, attempt)) as Result;
    } catch (error) {
      // The caller must be able to distinguish a call that never ran from one with an unknown
      // outcome.
      if (error instanceof NotStarted && !call.idempotent) throw this.noLeader(group, error.reason);
      return unwrap(error);
    }
  }

  private noLeader(group: number, cause?: unknown): StrongroomError {
    const detail = group === this.ownGroup ? "" : `group ${group}`;
    return new StrongroomError("CLUSTER_NO_LEADER", detail, { cause });
  }

  /** @throws NotStarted unless another node is known to lead the group. */
  private leaderOf(group: number): PeerAddress {
    const { topology } = this;
    if (group === this.ownGroup) {
      // The leader may be an earlier process of this node.
      if (topology?.leader && topology.leader.nodeId !== topology.self.nodeId)
        return topology.leader;
    } else {
      const leader = topology?.groups?.all.find((one) => one.group === group)?.leader;
      if (leader) return { ...leader, group };
    }
    throw new NotStarted(this.noLeader(group));
  }

  private async runHere({ name, request }: RequestMessage, options: PeerCallOptions) {
    const found = this.served.get(name);
    if (found === undefined) throw notServed(name);
    const signal = options.signal ?? new AbortController().signal;
    return found.call.run(found.context as never, request as never, signal);
  }

  /**
   * Makes one attempt to call another node. @throws NotStarted, and the same errors as `atNode`.
   */
  private async send(
    to: PeerAddress,
    call: Call<never, unknown>,
    message: RequestMessage,
    { signal, keepOpen = false, timeoutMs = call.timeoutMs }: PeerCallOptions,
  ): Promise<unknown> {
    const { network } = this;
    assert(network !== null);
    let sent: SentRequest | undefined;
    const close = (): void => sent?.close();
    const exchange = async (timeout: AbortSignal): Promise<unknown> => {
      const address = to.group === this.ownGroup ? { ...to, group: undefined } : to;
      const sendRequest = await network.connect(address).catch((error) => {
        throw new NotStarted(error);
      });
      // The caller cancelled the call while this node was connecting.
      if (timeout.aborted || signal?.aborted) return;
      sent = sendRequest(encodeMessage(message));
      const { result, declined } = decodeMessage(await sent.reply) as ReplyMessage;
      if (declined === "not-leader") throw new NotStarted(new StrongroomError("NODE_NOT_LEADER"));
      if (declined !== undefined) throw notServed(call.name);
      return result;
    };
    const reply = withTimeout(this.ports.scheduler, timeoutMs, exchange, () => {
      throw new StrongroomError("PEER_UNREACHABLE", `no reply for ${timeoutMs / 1000} s`);
    });
    try {
      const result = await (signal === undefined ? reply : abortable(reply, signal));
      if (keepOpen && signal?.aborted === false) signal.addEventListener("abort", close);
      else close();
      return result;
    } catch (error) {
      close();
      throw error;
    }
  }

  private readonly answer = async (bytes: Buffer, signal: AbortSignal): Promise<Buffer> => {
    this.received++;
    const message = decodeMessage(bytes) as RequestMessage;
    const reply = (content: ReplyMessage): Buffer => encodeMessage(content);
    if (message.toLeader && !this.leads()) return reply({ declined: "not-leader" });
    if (!this.served.has(message.name)) return reply({ declined: "not-served" });
    return reply({ result: await this.runHere(message, { signal }) });
  };
}
