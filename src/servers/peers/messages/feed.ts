/**
 * The receiving side: passes the messages of consecutive terms to this node's subscribers.
 * `group-messages.ts` describes the whole design.
 *
 * | State     | The feed                                                                    |
 * |-----------|-----------------------------------------------------------------------------|
 * | `idle`    | receives nothing, because this node has no subscribers                      |
 * | `seeking` | asks for the term after an entry, or for the current one if it starts anew  |
 * | `reading` | delivers the stream of another node's term                                  |
 * | `leading` | is not needed, because this node delivers its own messages as they are sent |
 *
 * Invariants:
 *
 * 1. A term follows another only if it began at the entry at which the other ended.
 * 2. Whenever the feed starts anew, it disconnects all subscribers, because they may lack messages.
 * 3. A client that waits in `catchUp` resumes after every message that was published until then,
 *    or when `isReceiving` is false.
 * @module
 */
import { liveOthers, type Member } from "../../../storage/log/cluster-log.ts";
import type { ClusterAccess, MessageWaiter } from "../../redis/cluster-api.ts";
import type { ServerContext } from "../../redis/context.ts";
import { closeSubscribers } from "../../redis/server/message-gap.ts";
import type { PeerLink } from "../link.ts";
import { serviceNumbers } from "../services.ts";
import type { PeerStream } from "../stream.ts";
import { feedTypes, frameOf } from "./format.ts";
import { Inbox } from "./inbox.ts";
import { beginningMs, type TermStream } from "./term-stream.ts";

/** The interval between checks while the feed seeks a term, and while it reads one. */
const checkMs = { seeking: 50, reading: 1000 } as const;

export interface FeedDeps {
  readonly server: ServerContext;
  readonly view: ClusterAccess["view"];
  connect(member: Member): Promise<Pick<PeerLink, "open">>;
  /** This node's own term after that entry, or with 0 its current one. */
  ownTerm(after: number): TermStream | undefined;
}

/** A request to one node. Only the node that has the term answers it. */
interface Request {
  stream: PeerStream | null;
}

interface Seeking {
  readonly kind: "seeking";
  readonly after: number;
  readonly sinceMs: number;
  /** By incarnation. */
  readonly requests: Map<string, Request>;
}

interface Reading {
  readonly kind: "reading";
  readonly incarnation: string;
  readonly stream: PeerStream;
  readonly inbox: Inbox;
}

type State =
  | { readonly kind: "idle" }
  | Seeking
  | Reading
  | { readonly kind: "leading"; readonly own: TermStream };

export class MessageFeed {
  private readonly deps: FeedDeps;
  private state: State = { kind: "idle" };
  /** The clients in `catchUp`, oldest first, each with the number of its marker. */
  private readonly waiting = new Map<MessageWaiter, number>();
  private lastMarker = 0;
  private cancelCheck: () => void = () => {};
  private isClosed = false;

  constructor(deps: FeedDeps) {
    this.deps = deps;
  }

  /** True if the messages of this term go to the subscribers directly. */
  isLeading(own: TermStream): boolean {
    return this.state.kind === "leading" && this.state.own === own;
  }

  get isReceiving(): boolean {
    const { kind } = this.state;
    return (kind === "reading" || kind === "leading") && !this.deps.view.isCutOff;
  }

  /** See `GroupMessaging.catchUp`. */
  catchUp(client: MessageWaiter): boolean {
    const { state } = this;
    if (this.deps.view.isCutOff || this.isClosed) return true;
    this.lastMarker++;
    if (state.kind === "leading" && this.confirm(state.own)) return true;
    this.waiting.set(client, this.lastMarker);
    if (state.kind === "reading") this.sendMarker(state);
    this.start();
    return false;
  }

  /** Called when this node has a new subscriber. */
  start(): void {
    if (this.state.kind === "idle") this.seek(0);
  }

  /** @returns false if the clients that are waiting now must wait for the leader's confirmation. */
  private confirm(own: TermStream): boolean {
    const marker = this.lastMarker;
    return own.confirm(() => {
      if (this.isLeading(own)) this.release(marker);
    });
  }

  private sendMarker({ stream }: Reading): void {
    stream.send(frameOf(feedTypes.marker, this.lastMarker));
  }

  /** Resumes the clients whose markers have arrived, by default all. */
  private release(marker = this.lastMarker): void {
    for (const [client, own] of this.waiting) {
      if (own > marker) return;
      this.waiting.delete(client);
      client.resume("messages");
    }
  }

  private enter(next: State): void {
    const { state } = this;
    this.state = next;
    if (state.kind === "seeking") for (const { stream } of state.requests.values()) stream?.close();
    if (state.kind !== "reading") return;
    state.inbox.close();
    state.stream.close();
  }

  private seek(after: number): void {
    if (this.isClosed) return;
    const { host } = this.deps.server;
    this.enter({ kind: "seeking", after, sinceMs: host.clock.monotonicMs(), requests: new Map() });
    host.tick(this.check);
  }

  private restart(reason: string): void {
    closeSubscribers(this.deps.server, reason);
    this.seek(0);
  }

  /** Takes the next step, if any is due. It runs clients, so it must not be called in an entry. */
  readonly check = (): void => {
    const { server, view } = this.deps;
    this.cancelCheck();
    if (this.isClosed) return;
    if (view.isCutOff) this.release();
    const isNeeded = !server.pubsub.isEmpty || this.waiting.size > 0;
    const { state } = this;
    if (state.kind === "leading") this.checkOwn(state.own);
    else if (!isNeeded) this.rest();
    else if (state.kind === "seeking") this.checkSearch(state);
    else if (state.kind === "reading") this.checkSender(state);
    const { kind } = this.state;
    if (kind === "seeking" || kind === "reading")
      this.cancelCheck = server.host.later(checkMs[kind], this.check);
  };

  private rest(): void {
    const own = this.deps.ownTerm(0);
    this.enter(own === undefined ? { kind: "idle" } : { kind: "leading", own });
  }

  private checkOwn({ isOpen, last }: TermStream): void {
    if (isOpen) return;
    if (last === null) this.restart("this node has failed as the leader");
    else this.seek(last);
  }

  /** Only a forced takeover deletes the former leader's liveness record. */
  private checkSender({ incarnation, inbox }: Reading): void {
    const { leader, members } = this.deps.view;
    if (inbox.hasEnd || leader === null || leader.incarnation === incarnation) return;
    if (!members.some((member) => member.alive && member.incarnation === incarnation))
      this.restart("the leader has failed");
  }

  private checkSearch(search: Seeking): void {
    const { server, view, ownTerm } = this.deps;
    const { after, requests } = search;
    const own = ownTerm(after);
    if (own !== undefined) this.lead(own, after);
    else if (server.host.clock.monotonicMs() - search.sinceMs > beginningMs) {
      this.restart("no leader has sent the next messages");
      if (after === 0) this.release();
    } else {
      // Another handover may have followed, so any node can have the next term.
      const mayHaveIt = ({ incarnation }: Member) =>
        after !== 0 || incarnation === view.leader?.incarnation;
      const members = view.self.waits === true ? [] : liveOthers(view).filter(mayHaveIt);
      for (const member of members)
        if (!requests.has(member.incarnation)) void this.ask(search, member);
    }
  }

  private lead(own: TermStream, after: number): void {
    const earlier = after === 0 ? null : own.fromBeginning();
    if (earlier === null) closeSubscribers(this.deps.server, "messages may have been missed");
    else Inbox.deliverAll(this.deps.server, earlier);
    this.enter({ kind: "leading", own });
    if (this.waiting.size > 0 && this.confirm(own)) this.release();
    this.checkOwn(own);
  }

  /** After a failure, the next check asks again. The membership reports unreachable nodes. */
  private async ask(search: Seeking, member: Member): Promise<void> {
    const { incarnation } = member;
    const request: Request = { stream: null };
    const closed = (): void => void search.requests.delete(incarnation);
    search.requests.set(incarnation, request);
    const link = await this.deps.connect(member).catch(() => null);
    if (link === null || this.state !== search) return closed();
    const started = (start: Buffer): void => {
      stream.consumed(start.length);
      search.requests.delete(incarnation);
      if (search.after === 0) closeSubscribers(this.deps.server, "messages may have been missed");
      this.read(incarnation, stream);
    };
    const wanted = frameOf(feedTypes.start, search.after);
    const stream = link.open(serviceNumbers.messages, wanted, { message: started, closed });
    request.stream = stream;
  }

  private read(incarnation: string, stream: PeerStream): void {
    const inbox = new Inbox(this.deps.server, stream, {
      marker: (number) => this.release(number),
      ended: (last) => this.seek(last),
      lost: (reason) => this.restart(reason),
    });
    stream.events = inbox;
    const reading = { kind: "reading", incarnation, stream, inbox } as const;
    this.enter(reading);
    if (this.waiting.size > 0) this.sendMarker(reading);
  }

  close(): void {
    this.isClosed = true;
    this.cancelCheck();
    this.enter({ kind: "idle" });
  }
}
