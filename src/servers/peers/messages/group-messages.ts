/**
 * Gives all subscribers of a group the same messages in the same order, as one Redis would.
 *
 * Every message takes one route. The leader runs PUBLISH, and it is the only node that publishes
 * the messages of scripts and the keyspace events, although every node applies their entries. The
 * messages of its term form one stream, which each follower with subscribers reads:
 *
 * ```
 * PUBLISH, scripts, keyspace events ──► term-stream.ts ──► feed.ts ──► subscribers of a follower
 *                                   └────────────────────────────────► subscribers of the leader
 * ```
 *
 * Invariants:
 *
 * 1. A message is sent after the leader has applied its entry, so a later read sees the write.
 * 2. PUBLISH confirms the leadership like a read, so no later term has acknowledged anything yet.
 * 3. Every node delivers the whole of one term before it begins the next, even the new leader.
 * 4. A subscriber receives every message from its confirmation on, or it is disconnected.
 *
 * Example: a handover ends the stream with the term's last entry. Each node then asks for the term
 * that began after this entry, whose leader keeps its first messages for a few seconds, so nothing
 * is lost. If the leader crashes instead, it may have acknowledged a PUBLISH that it never sent.
 * The stream has no end, and the followers disconnect their subscribers, as a crashed Redis would.
 *
 * See docs/design/clients.md#pubsub.
 * @module
 */
import type { Term } from "../../../replica/api/peer-api.ts";
import type { GroupMessaging, MessageKind, MessageWaiter } from "../../redis/cluster-api.ts";
import type { Service } from "../services.ts";
import type { PeerStream } from "../stream.ts";
import { type FeedDeps, MessageFeed } from "./feed.ts";
import { numberIn } from "./format.ts";
import { TermStream } from "./term-stream.ts";

/** How often waiting publishers check whether a follower has stalled. */
const recheckMs = 100;

type Deps = Omit<FeedDeps, "ownTerm">;

export class GroupMessages implements GroupMessaging {
  private readonly deps: Deps;
  private readonly feed: MessageFeed;
  /** This node's terms that may still be read, oldest first. */
  private terms: TermStream[] = [];
  /** The last of them, while it is open. */
  private current: TermStream | null = null;
  private known: Term | null = null;
  /** Requests for a term that this node does not have yet, with the entry before that term. */
  private readonly requests = new Map<PeerStream, number>();
  private readonly publishers = new Set<MessageWaiter>();

  constructor(deps: Deps) {
    this.deps = deps;
    this.feed = new MessageFeed({ ...deps, ownTerm: (after) => this.ownTerm(after) });
    deps.view.onChange(() => this.follow(true));
    this.follow(false);
  }

  /** It may run in the middle of an entry, so clients continue only at the end of the tick. */
  private follow(isWhole: boolean): void {
    const { server, view } = this.deps;
    const { term } = view;
    if (this.current !== null && (term !== this.current.term || term.hasEnded)) this.endTerm();
    if (term !== null && term !== this.known && !term.hasEnded) {
      this.current = new TermStream(server, term, isWhole, this.wakeSoon);
      this.terms.push(this.current);
    }
    this.known = term;
    server.host.tick(this.proceed);
  }

  private endTerm(isFailed = false): void {
    this.current?.end(isFailed ? null : this.current.term.last);
    this.current = null;
  }

  private readonly proceed = (): void => {
    this.terms = this.terms.filter((one) => one.isOpen || one.hasBeginning || one.hasReaders);
    for (const [stream, after] of this.requests) {
      const own = this.ownTerm(after);
      if (own === undefined) continue;
      this.requests.delete(stream);
      own.attach(stream, after !== 0);
    }
    this.feed.check();
    this.wake();
  };

  private ownTerm(after: number): TermStream | undefined {
    if (after === 0) return this.current ?? undefined;
    return this.terms.findLast(({ term, hasBeginning }) => hasBeginning && term.after === after);
  }

  readonly service: Service = (request, stream) => {
    this.requests.set(stream, numberIn(request));
    this.deps.server.host.tick(this.proceed);
    return { message: () => {}, closed: () => void this.requests.delete(stream) };
  };

  get isOpen(): boolean {
    return this.current !== null;
  }

  publish(kind: MessageKind, channel: string, message: Buffer): void {
    const { current } = this;
    if (current === null) return;
    current.add(kind, channel, message);
    if (this.feed.isLeading(current)) this.deps.server.pubsub.deliver(kind, channel, message);
  }

  mayPublish(client: MessageWaiter): boolean {
    if (this.current?.isCongested === false) return true;
    if (this.publishers.size === 0) this.deps.server.host.later(recheckMs, this.wake);
    this.publishers.add(client);
    return false;
  }

  private readonly wakeSoon = (): void => {
    if (this.publishers.size > 0) this.deps.server.host.tick(this.wake);
  };

  /** Each publisher runs its command again, and may have to wait once more. */
  private readonly wake = (): void => {
    const clients = [...this.publishers];
    this.publishers.clear();
    for (const client of clients) client.resume("messages");
  };

  catchUp(client: MessageWaiter): boolean {
    return this.feed.catchUp(client);
  }

  get isReceiving(): boolean {
    return this.feed.isReceiving;
  }

  subscribed(): void {
    this.feed.start();
  }

  entryFailed(): void {
    this.endTerm(true);
    this.deps.server.host.tick(this.proceed);
  }

  /** True once the followers have received the end of each term that this node has finished. */
  get isDrained(): boolean {
    const { leads } = this.deps.view;
    return this.terms.every(({ hasReaders, isOpen }) => !hasReaders || (isOpen && leads));
  }

  close(): void {
    this.endTerm(true);
    this.feed.close();
  }
}
