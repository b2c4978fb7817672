// Each request and each reply:   length u32 | head as JSON | body
/**
 * Passes SQS requests and operations on queues to the leader of group 0. The caller ends the stream
 * when its client has read the reply or is gone; the leader then ends a wait and frees its memory.
 * Hazard: a write that is sent twice would add a message twice. So a request is repeated only if
 * the other node has answered that it does not lead.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports.ts";
import type { ClusterView } from "../../replica/api/peer-api.ts";
import type { Member } from "../../storage/log/cluster-log.ts";
import { Exchange, type SqsReply, type SqsRequest } from "../sqs/protocol/http.ts";
import type { OperationName, QueueRelay, SqsService } from "../sqs/service/service.ts";
import type { PeerLink } from "./link.ts";
import type { PeerConnections } from "./network.ts";
import { callMsMax } from "./request.ts";
import { type Service, serviceNumbers } from "./services.ts";

const homeGroup = 0;
/** A request waits so long for a leader. */
const leaderMsMax = 5000;
const pollMs = 50;

type Head =
  | { readonly request: Omit<SqsRequest, "body"> }
  | { readonly name: OperationName; readonly args: readonly unknown[] };

function pack(head: unknown, body: Buffer | string = ""): Buffer {
  const text = Buffer.from(`    ${JSON.stringify(head)}`);
  text.writeUInt32BE(text.length - 4);
  return Buffer.concat([text, typeof body === "string" ? Buffer.from(body) : body]);
}

/** The body is a copy. */
function unpack<Given>(bytes: Buffer): { head: Given; body: Buffer } {
  const end = 4 + bytes.readUInt32BE(0);
  return {
    head: JSON.parse(bytes.toString("utf8", 4, end)),
    body: Buffer.from(bytes.subarray(end)),
  };
}

/** @returns null if the other node does not lead, and has done nothing. */
function send(link: PeerLink, bytes: Buffer, exchange: Exchange): Promise<Buffer | null> {
  return new Promise((resolve, reject) => {
    const unknown = (): void => reject(new StrongroomError("QUEUE_OUTCOME_UNKNOWN"));
    const stream = link.open(serviceNumbers.queues, bytes, {
      message: (reply) => resolve(reply.length === 0 ? null : Buffer.from(reply)),
      closed: (error) =>
        error === null || isStrongroomError(error, "PEER_UNREACHABLE") ? unknown() : reject(error),
    });
    const timer = setTimeout(unknown, callMsMax).unref();
    exchange.onClose(() => {
      clearTimeout(timer);
      stream.close();
      unknown();
    });
  });
}

export class SqsRelay implements QueueRelay {
  private readonly peers: PeerConnections;
  private readonly view: ClusterView;
  private readonly clock: Clock;

  constructor(peers: PeerConnections, view: ClusterView, clock: Clock) {
    this.peers = peers;
    this.view = view;
    this.clock = clock;
  }

  private get isInHome(): boolean {
    return (this.view.groups?.own ?? homeGroup) === homeGroup;
  }

  get isHome(): boolean {
    return this.isInHome && this.view.leads;
  }

  private get leader(): Member | null {
    const { groups, leader, self } = this.view;
    if (this.isInHome) return leader?.nodeId === self.nodeId ? null : leader;
    return groups?.all.find(({ group }) => group === homeGroup)?.leader ?? null;
  }

  /** Answers the other nodes. */
  serve(service: SqsService): void {
    this.view.onChange(() => {
      if (!this.isHome) service.endWaits();
    });
    const answer = async (bytes: Buffer, exchange: Exchange): Promise<Buffer> => {
      if (!this.isHome) return Buffer.alloc(0);
      const { head, body } = unpack<Head>(bytes);
      if ("name" in head) {
        const run = service.own[head.name] as (...args: unknown[]) => Promise<unknown>;
        return pack({ result: await run(...head.args) });
      }
      const { body: content, ...reply } = await service.answerHere(
        { ...head.request, body },
        exchange,
      );
      return pack(reply, content);
    };
    const open: Service = (bytes, stream) => {
      const exchange = new Exchange();
      answer(bytes, exchange).then(
        (reply) => stream.send(reply),
        (error) => stream.close(error),
      );
      return { message: () => {}, closed: exchange.close };
    };
    this.peers.serve(serviceNumbers.queues, open);
  }

  private async forward(bytes: Buffer, exchange: Exchange): Promise<Buffer | null> {
    const group = this.isInHome ? undefined : homeGroup;
    const endMs = this.clock.monotonicMs() + leaderMsMax;
    while (!this.isHome) {
      const { leader } = this;
      const link = leader && (await this.peers.linkTo(group, leader).catch(() => null));
      const reply = link === null || exchange.isClosed ? null : await send(link, bytes, exchange);
      if (reply !== null) return reply;
      if (exchange.isClosed || this.clock.monotonicMs() >= endMs)
        throw new StrongroomError(
          "CLUSTER_NO_LEADER",
          `of group ${homeGroup}, which has the queues`,
        );
      await new Promise((resolve) => setTimeout(resolve, pollMs));
    }
    return null;
  }

  async request({ body, ...request }: SqsRequest, exchange: Exchange): Promise<SqsReply | null> {
    const reply = await this.forward(pack({ request }, body), exchange);
    if (reply === null) return null;
    const { head, body: content } = unpack<Omit<SqsReply, "body">>(reply);
    return { ...head, body: content };
  }

  async operate(name: OperationName, args: readonly unknown[]) {
    const exchange = new Exchange();
    const reply = await this.forward(pack({ name, args }), exchange).finally(exchange.close);
    return reply === null ? null : unpack<{ result: unknown }>(reply).head;
  }
}
