/**
 * Forwards SQS requests and queue operations to the leader of group 0. Hazard: a request that is
 * sent twice could add a message twice, so only reads are declared idempotent.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../../base/errors.ts";
import type { QueueOperations } from "../../../replica/api/queue-api.ts";
import { definePeerCall } from "../../../replica/peers/peer-call.ts";
import type { Peers } from "../../../replica/peers/peers.ts";
import { Exchange, type SqsAttempt, type SqsReply } from "../protocol/http.ts";

/** The group that owns all queues. */
export const queueGroup = 0;

/** The SQS service of the node that runs a call. */
interface LocalQueues {
  readonly own: QueueOperations;
  answerHere(request: SqsAttempt, exchange: Exchange): Promise<SqsReply | null>;
  endWaits(): void;
}

function isWellFormed(request: SqsAttempt): boolean {
  const { method, url, headers, origin, region, account, body } = request;
  // Node.js always makes this header an array.
  const { "set-cookie": _, ...others } = headers;
  const strings = [method, url, origin, region, account, ...Object.values(others)];
  if (!Number.isFinite(request.waitedMs)) return false;
  return strings.every((value) => typeof value === "string") && Buffer.isBuffer(body);
}

/** The exchange lasts until the client has read the reply or has disconnected. */
const requestCall = definePeerCall(
  "sqs.request",
  { idempotent: false },
  async (queues: LocalQueues, request: SqsAttempt, signal): Promise<SqsReply | null> => {
    if (!isWellFormed(request)) throw new StrongroomError("PEER_REFUSED", "a malformed request");
    const exchange = new Exchange();
    signal.addEventListener("abort", exchange.close);
    const reply = await queues.answerHere(request, exchange);
    return reply && { ...reply, body: Buffer.from(reply.body) };
  },
);

/** A stopping node recalls its long polls. Those of the other nodes continue by themselves. */
export const endWaitsCall = definePeerCall(
  "sqs.endWaits",
  { idempotent: true },
  async (queues: LocalQueues) => queues.endWaits(),
);

type Operation = (...args: unknown[]) => Promise<unknown>;

const isIdempotent: Record<keyof QueueOperations, boolean> = {
  list: true,
  idOf: true,
  peek: true,
  send: false,
  create: false,
  purge: false,
  redrive: false,
  createAccessKey: false,
  accessKeys: true,
  hasAccessKey: true,
  deleteAccessKey: false,
};

const operationCalls = Object.entries(isIdempotent).map(([name, idempotent]) => ({
  name,
  call: definePeerCall(`sqs.${name}`, { idempotent }, ({ own }: LocalQueues, args: unknown[]) =>
    (own[name as keyof QueueOperations] as Operation)(...args),
  ),
}));

export const queueCalls = [requestCall, endWaitsCall, ...operationCalls.map(({ call }) => call)];

const outcomeUnknown = new StrongroomError("QUEUE_OUTCOME_UNKNOWN");

function explainFailure(error: unknown): never {
  if (isStrongroomError(error, "PEER_UNREACHABLE")) throw outcomeUnknown;
  if (!isStrongroomError(error, "CLUSTER_NO_LEADER")) throw error;
  throw new StrongroomError("CLUSTER_NO_LEADER", `group ${queueGroup}, which owns the queues`);
}

/** @throws CLUSTER_NO_LEADER, QUEUE_OUTCOME_UNKNOWN. */
export function forwardRequest(peers: Peers, request: SqsAttempt, exchange: Exchange) {
  const client = new AbortController();
  exchange.onClose(() => client.abort(outcomeUnknown));
  const options = { signal: client.signal, keepOpen: true };
  return peers.atGroup(queueGroup, requestCall, request, options).catch(explainFailure);
}

/** Returns operations that run on the leader. They also throw the errors of `forwardRequest`. */
export function forwardedOperations(peers: Peers): QueueOperations {
  const forwarded = operationCalls.map(({ name, call }) => [
    name,
    (...args: unknown[]) => peers.atGroup(queueGroup, call, args).catch(explainFailure),
  ]);
  return Object.fromEntries(forwarded);
}
