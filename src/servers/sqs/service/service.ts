/**
 * The SQS front end. All queues belong to group 0, whose leader answers the requests; every other
 * node forwards them without parsing them. The service exists even without an SQS port, because
 * other nodes and the admin port need it. See docs/design/value-types.md#sqs-queues.
 * @module
 */

import type { Audit } from "../../../audit/event.ts";
import { StrongroomError } from "../../../base/errors.ts";
import { queueReplyBytesFor } from "../../../base/memory-budget.ts";
import { waitUntil } from "../../../base/wait-until.ts";
import { keepAliveTime } from "../../../platform/process/scheduler.ts";
import type { CommandEngine } from "../../../replica/api/engine-api.ts";
import type { ClusterMembership } from "../../../replica/api/peer-api.ts";
import type { QueueCounters, QueueOperations } from "../../../replica/api/queue-api.ts";
import { queueActions, queueCommandName } from "../../../state/acl/queue-actions.ts";
import { AccessAudit } from "../../access-audit.ts";
import { actions } from "../actions/index.ts";
import { Call, type Caller, type Parts } from "../call.ts";
import { noSuchAction, SqsError } from "../errors.ts";
import { asSqsError, needsLeader } from "../failures.ts";
import { Ids, type SqsHost, uuidOf } from "../host.ts";
import { MemoryLimiter } from "../memory-limiter.ts";
import { Polling } from "../polling.ts";
import type { Exchange, SqsAttempt, SqsReply, SqsRequest } from "../protocol/http.ts";
import { type Protocol, protocolOf } from "../protocol/protocols.ts";
import { claimOf, Signatures } from "../protocol/signature.ts";
import { authenticate, unauthenticatedError } from "./authenticate.ts";
import {
  endWaitsCall,
  forwardedOperations,
  forwardRequest,
  queueCalls,
  queueGroup,
} from "./forwarding.ts";
import { queueOperations } from "./operations.ts";

/** The longest wait of a receive. */
const pollMsMax = 20_000;
/** The delay before a request is repeated, and the time after which it no longer is. */
const retryMs = 10;
const retryMsMax = pollMsMax + 5000;
const drainWait = { pollMs: 50, deadlineMs: 5000 } as const;

export interface SqsOptions {
  readonly engine: CommandEngine;
  readonly host: SqsHost;
  readonly audit: Audit;
  /** Null if the node is not a member of a cluster. */
  readonly cluster: Pick<ClusterMembership, "groups" | "peers" | "onChange"> | null;
}

export class SqsService {
  /** For the admin port. They reach the leader from any node. */
  readonly operations: QueueOperations;
  /** The same operations, run on this node. */
  readonly own: QueueOperations;
  /** Memory of the machine or container. */
  readonly memoryBytes: number;
  private readonly options: SqsOptions;
  private readonly parts: Parts;
  private readonly signatures = new Signatures();
  private readonly calls = new Map(
    [...actions.keys()].map((name) => [name, { calls: 0, failed: 0 }]),
  );
  private readonly detach: () => void;
  /** The number of requests in progress, from clients and from other nodes. */
  private active = 0;
  private isStopping = false;
  private isClosed = false;

  constructor(options: SqsOptions) {
    const { host, cluster } = options;
    let current = options.engine;
    const engine = (): CommandEngine => current;
    const requireOpen = (): void => {
      if (this.isClosed) throw new StrongroomError("NODE_STOPPING");
    };
    const polling = new Polling(engine, host);
    const counts = { sent: 0, received: 0, deleted: 0, deadLetters: 0 };
    this.memoryBytes = host.memoryBytes ?? Number.POSITIVE_INFINITY;
    const limiter = new MemoryLimiter(queueReplyBytesFor(this.memoryBytes));
    this.options = options;
    const mayWait = (): boolean => !this.isStopping && cluster?.peers.leads(queueGroup) !== false;
    const ids = new Ids(host.random);
    const access = new AccessAudit(options.audit, current.users, host.clock);
    this.parts = { engine, requireOpen, mayWait, polling, access, host, ids, limiter, counts };
    this.own = queueOperations(this.parts);
    this.operations = cluster === null ? this.own : forwardedOperations(cluster.peers);
    cluster?.peers.serve(this, queueCalls);
    cluster?.onChange(() => {
      if (!cluster.peers.leads(queueGroup)) this.endWaits();
    });
    this.detach = current.attach({
      replaced: (next) => {
        current = next;
      },
      queueChanged: (name) => polling.changed(name),
      userChanged: () => this.signatures.forget(),
    });
  }

  get counters(): QueueCounters {
    return { actions: this.calls, ...this.parts.counts, waiting: this.parts.polling.size };
  }

  /** True if the ACL users allow clients to connect without a password. */
  get isOpen(): boolean {
    return this.options.engine.users.isOpen;
  }

  /**
   * Checks the headers of a long request, so that unauthenticated clients cannot use up the memory
   * for bodies.
   * @returns the access key that the request names, or ""; or the error reply if it needs a known
   *   key and has none. Never throws.
   */
  async screen(head: Omit<SqsRequest, "body">): Promise<SqsReply | string> {
    try {
      const claim = claimOf(head);
      if (head.isOpen) return claim?.keyId ?? "";
      const { cluster, engine } = this.options;
      // The other groups do not learn that a key has been deleted.
      const hasKeys = (cluster?.groups?.own ?? queueGroup) === queueGroup;
      const isKnown =
        hasKeys && claim !== null && engine.users.accessKeys.get(claim.keyId) !== null;
      if (isKnown || (claim !== null && (await this.operations.hasAccessKey(claim.keyId))))
        return claim.keyId;
      return this.refuseLogin(head, unauthenticatedError(claim));
    } catch (error) {
      return this.refuse(head.headers, error);
    }
  }

  private refuseLogin({ from, port, headers }: Omit<SqsRequest, "body">, cause: unknown): SqsReply {
    const error = this.sqsError(cause);
    this.options.audit.note({ event: "login", what: "sqs", code: error.queryCode, from, port });
    return this.refuse(headers, error);
  }

  /** Answers a request on any node. Never throws. */
  async answer(request: SqsRequest, exchange: Exchange): Promise<SqsReply> {
    const { host } = this.options;
    const beginMs = host.clock.monotonicMs();
    let reply: SqsReply | null = null;
    this.active++;
    for (let ms = 0; ms < retryMsMax; ms = host.clock.monotonicMs() - beginMs) {
      const waitedMs = this.isStopping ? pollMsMax : ms;
      reply = await this.attempt({ ...request, waitedMs }, exchange);
      if (reply !== null || exchange.isClosed) break;
      await new Promise<void>((resolve) => host.later(retryMs, resolve));
    }
    this.active--;
    return reply ?? this.refuse(request.headers, new StrongroomError("CLUSTER_NO_LEADER"));
  }

  private attempt(request: SqsAttempt, exchange: Exchange): Promise<SqsReply | null> {
    const peers = this.options.cluster?.peers;
    if (peers === undefined || peers.leads(queueGroup)) return this.answerHere(request, exchange);
    return forwardRequest(peers, request, exchange).catch((error) =>
      this.refuse(request.headers, error),
    );
  }

  /** The reply for an error outside of an action. */
  refuse(headers: SqsRequest["headers"], error: unknown): SqsReply {
    return protocolOf(headers).error(this.sqsError(error), uuidOf(this.parts.ids.next()));
  }

  private sqsError(error: unknown): SqsError {
    const known = asSqsError(error);
    if (known === null) this.options.host.report(error);
    return (
      known ??
      new SqsError(
        "InternalFailure",
        "The request failed because of a bug. The node's log has the details.",
      )
    );
  }

  /**
   * Answers a request on the leader. Never throws.
   * @returns null if it has had no effect, and the client's node must make another attempt.
   */
  async answerHere(request: SqsAttempt, exchange: Exchange): Promise<SqsReply | null> {
    const { engine, host } = this.options;
    // A deposed leader may not know about a revocation, or about a new access key.
    const failure = engine.userBarrier.isCurrent ? null : await engine.userBarrier.pass("failover");
    if (failure !== null) return this.refuse(request.headers, failure);
    let caller: Caller;
    let user: string;
    try {
      caller = authenticate(request, engine.users, this.signatures, host.clock.nowMs());
      user = caller.user()?.name as string;
    } catch (error) {
      return this.refuseLogin(request, error);
    }
    this.active++;
    try {
      return await this.run(protocolOf(request.headers), request, caller, user, exchange);
    } catch (error) {
      return this.refuse(request.headers, error);
    } finally {
      this.active--;
    }
  }

  private async run(
    protocol: Protocol,
    request: SqsAttempt,
    caller: Caller,
    user: string,
    exchange: Exchange,
  ): Promise<SqsReply | null> {
    const decoded = protocol.decode(request);
    const { action: name } = decoded;
    const action = actions.get(name);
    const counts = this.calls.get(name);
    if (action === undefined || counts === undefined) throw noSuchAction(name);
    counts.calls++;
    const isAudited = queueActions[action.permission].categories[0] === "admin";
    const call = new Call(this.parts, caller, action.permission, request, exchange);
    const note = async (failure: { code?: string }): Promise<void> => {
      const { from, port } = request;
      const who = caller.keyId === undefined ? {} : { who: `access key ${caller.keyId}` };
      const what = queueCommandName(action.permission);
      const event = { event: "command", what, ...(await call.subject()) } as const;
      this.options.audit.note({ ...event, user, from, port, ...who, ...failure });
    };
    try {
      const result = await action.run(call, decoded.input(action.input));
      if (isAudited) await note({});
      return protocol.result(name, result, uuidOf(this.parts.ids.next()));
    } catch (cause) {
      if (needsLeader(cause)) return null;
      const error = this.sqsError(cause);
      counts.failed++;
      if (isAudited || error.code === "AccessDeniedException")
        await note({ code: error.queryCode });
      throw error;
    }
  }

  /** See `Polling.endAll`. */
  endWaits(): void {
    this.parts.polling.endAll();
  }

  /** Lets this node's long polls return, and waits up to 5 s for the requests in progress. */
  async drain(): Promise<void> {
    const peers = this.options.cluster?.peers;
    this.isStopping = true;
    this.endWaits();
    await waitUntil(keepAliveTime, drainWait, () => {
      if (this.active === 0) return true;
      // Without a reply, the polls end with their connections.
      peers?.atGroup(queueGroup, endWaitsCall, undefined, { waitMs: 0 }).catch(() => {});
      return false;
    });
  }

  close(): void {
    this.isStopping = true;
    this.endWaits();
    this.detach();
    this.isClosed = true;
    this.signatures.forget();
  }
}
