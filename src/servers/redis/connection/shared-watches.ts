/**
 * Keeps a relayed client's watches on both ends of its relay. Every node applies the same log, so
 * the client's own node can follow the watched keys too, and give them to the next leader. Hazard:
 * the two nodes are rarely at the same entry, and a change that neither of them notices would let a
 * transaction overwrite another client's write.
 *
 * Both ends run this class. The leader sends each key once, before it reports the WATCH as
 * answered. The client's node sends all keys to a new leader, before the next WATCH or EXEC. A key
 * comes with its state as of some log entry:
 *
 * - A receiver that has not passed this entry follows the key from there on. If it is the leader,
 *   its engine delays EXEC until then.
 * - A receiver that is further ahead follows the key from its own position, and asks the sender
 *   about the entries in between. The sender replies once it has applied them.
 *
 * Invariants:
 *
 * 1. Every entry after the WATCH has been checked by at least one node, or the state is `unknown`.
 * 2. While a question is open, the relay counts as in flight. So no EXEC relies on a key that has
 *    not been checked yet, and the relay cannot end without closing the client.
 * 3. While the relay is idle and the list is shared, both nodes have the same keys in one order.
 *
 * Example: a client watches a missing key, and the leader changes. The client's node has applied
 * entry 10 when EXEC arrives, and the new leader entry 12. Entry 11 created the key, and entry 12
 * deleted it, so the leader cannot see the change. It asks about the entries up to 12, the client's
 * node applies them and replies `changed`, and EXEC returns nil.
 *
 * See docs/design/commands.md#watch.
 * @module
 */

import type { WatchMark, WatchState, WatchToken } from "../../../replica/api/watch-api.ts";
import type { WatchMessage } from "../cluster-api.ts";
import type { ServerContext } from "../context.ts";
import type { Session } from "../session.ts";
import { unwatchAll } from "./session.ts";
import { addWatch } from "./watched.ts";

/** Keys are sent in messages of about this size, including `markBytes` for each of them. */
const messageBytesMax = 64 * 1024;
const markBytes = 80;
/** Encoding a longer key would take too much memory, so the other end gets it as `unknown`. */
const keyBytesMax = 16 * 1024 * 1024;
/** A node that needs longer to apply the entries in a question cannot vouch for them. */
export const catchUpMsMax = 5000;
const pollMsMax = 50;

/** The other end of the relay. */
interface OtherEnd {
  sendWatches(message: WatchMessage): void;
  /** Called after this end has sent a reply that had to wait. */
  acknowledge?(): void;
}

export class SharedWatches {
  private readonly server: Pick<ServerContext, "engine" | "host">;
  private readonly session: Session;
  private readonly other: OtherEnd;
  /** The session's list of which the other end has `count` keys. Ending the watches replaces it. */
  private list: readonly WatchToken[] | null = null;
  private count = 0;
  /** The last entry about which this end has asked, or 0 once the reply has arrived. */
  private awaitedIndex = 0;
  /** The other end's open question. */
  private question: { from: number; index: number } | null = null;
  private cancelPoll: () => void = () => {};

  constructor(server: SharedWatches["server"], session: Session, other: OtherEnd) {
    this.server = server;
    this.session = session;
    this.other = other;
  }

  /** True if the other end knows the current list. */
  get isShared(): boolean {
    return this.session.watches === this.list;
  }

  /** True while a question of either end has no reply. */
  get hasQuestion(): boolean {
    return this.awaitedIndex > 0 || this.question !== null;
  }

  /** Tells the other end how the list has changed since the last call. */
  share(): void {
    const { watches } = this.session;
    let from = this.isShared ? this.count : 0;
    if (from === this.count && from === watches.length) return;
    this.list = watches;
    this.count = watches.length;
    do {
      const marks: WatchMark[] = [];
      for (let bytes = 0; from + marks.length < watches.length && bytes < messageBytesMax;) {
        const mark = this.markOf(watches[from + marks.length]);
        marks.push(mark);
        bytes += markBytes + mark.key.length;
      }
      this.other.sendWatches({ kind: "keys", from, marks });
      from += marks.length;
    } while (from < watches.length);
  }

  private markOf(token: WatchToken): WatchMark {
    const mark = this.server.engine.watches.mark(token);
    if (mark.key.length <= keyBytesMax) return mark;
    return { ...mark, key: Buffer.alloc(0), state: "unknown" };
  }

  receive(message: WatchMessage): void {
    if (message.kind === "keys") this.follow(message.from, message.marks);
    else if (message.kind === "question") this.noteQuestion(message.from, message.index);
    else {
      const [first] = this.session.watches;
      // One changed key decides the whole transaction.
      if (first !== undefined && message.state !== "unchanged")
        this.server.engine.watches.end(first, message.state);
      if (message.index >= this.awaitedIndex) this.awaitedIndex = 0;
    }
  }

  private follow(from: number, marks: readonly WatchMark[]): void {
    const { session } = this;
    const { watches } = this.server.engine;
    if (from === 0) unwatchAll(session);
    // The client has ended these watches in the meantime.
    else if (!this.isShared) return;
    for (const mark of marks) addWatch(session.watches, watches.follow(mark));
    this.list = session.watches;
    this.count = session.watches.length;
    const index = this.server.engine.appliedIndex;
    if (!marks.some((mark) => mark.state === "unchanged" && mark.index < index)) return;
    this.awaitedIndex = index;
    this.other.sendWatches({ kind: "question", from, index });
  }

  private noteQuestion(from: number, index: number): void {
    const open = this.question ?? { from, index };
    this.question = { from: Math.min(from, open.from), index: Math.max(index, open.index) };
    this.cancelPoll();
    this.reply(this.question, 0);
  }

  private reply(question: { from: number; index: number }, waitedMs: number): void {
    const { engine, host } = this.server;
    const { from, index } = question;
    const isBehind = engine.appliedIndex < index;
    if (isBehind && waitedMs < catchUpMsMax) {
      const pollMs = Math.min(Math.max(waitedMs, 1), pollMsMax);
      this.cancelPoll = host.later(pollMs, () => this.reply(question, waitedMs + pollMs));
      return;
    }
    const tokens = this.session.watches.slice(from);
    const states = new Set(tokens.map((token) => engine.watches.mark(token).state));
    let state: WatchState = isBehind || states.has("unknown") ? "unknown" : "unchanged";
    if (states.has("changed")) state = "changed";
    this.question = null;
    this.other.sendWatches({ kind: "reply", index, state });
    if (waitedMs > 0) this.other.acknowledge?.();
  }

  /** Call when the relay has ended. The session keeps its watches. */
  close(): void {
    this.cancelPoll();
  }
}
