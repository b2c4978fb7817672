/**
 * Turns a large stream in RDB data into commands: first its entries, then its groups with their
 * consumers and pending entries. No command can make a deleted entry pending, so such an entry is
 * added empty and then deleted again. Its id comes after the other entries in the data, so those
 * are buffered in memory until then.
 * @module
 */
import { isUnusedProduction } from "../../state/commands/rdb/stream-extras.ts";
import type { Send } from "../client.ts";
import { corrupted, type RdbInput } from "./input.ts";
import { entriesOf, type Id, idText, readStream, type StreamState } from "./stream.ts";

/**
 * Older stream nodes are not buffered, so deleted entries before them are no longer pending
 * afterwards.
 */
const waitingBytesMax = 2 ** 30;
const trimmedAtOnce = 10_000;

/** The ids that groups and producers refer to, in descending order. */
function referredIds({ groups, producers, lastId }: StreamState): Id[] {
  const pending = groups.flatMap(({ consumers, released }) => [
    ...consumers.map((consumer) => consumer.pending),
    released,
  ]);
  return [...pending.flat(), ...(producers?.messages.flat() ?? [])]
    .map(({ id }) => id)
    .filter((id) => id <= lastId)
    .sort((one, other) => Number(other - one));
}

class StreamWriter {
  private readonly key: Buffer;
  private readonly send: Send;
  /** Ids that must exist temporarily. The next one to add is at the end. */
  private referred: Id[] = [];
  /** The placeholder ids that were added before and after the first real entry. */
  private readonly leading: Id[] = [];
  private readonly inner: Id[] = [];
  /** Number of real entries that were sent. */
  private length = 0;
  private topId: Id = 0n;

  constructor(key: Buffer, send: Send) {
    this.key = key;
    this.send = send;
  }

  async sendNode(node: Buffer): Promise<void> {
    for (const { id, fields } of entriesOf(node)) {
      if (id <= this.topId || fields.length === 0) throw corrupted("a stream entry is invalid");
      if (this.referred.length > 0) await this.fillBelow(id);
      await this.send("XADD", this.key, idText(id), ...fields);
      this.topId = id;
      this.length++;
    }
  }

  async finish(nodes: readonly Buffer[], state: StreamState): Promise<void> {
    const { key, send } = this;
    const { lastId, maxDeletedId, groups } = state;
    const entriesAdded = state.entriesAdded ?? BigInt(state.length);
    // The stream may have no entries.
    if (this.length === 0) {
      await send("XGROUP", "CREATE", key, "import", "0", "MKSTREAM");
      await send("XGROUP", "DESTROY", key, "import");
    }
    this.referred = referredIds(state);
    for (const node of nodes) await this.sendNode(node);
    await this.fillBelow(lastId + 1n);
    await this.sendGroups(state);
    await this.sendProducers(state);
    for (let at = 0; at < this.leading.length; at += trimmedAtOnce) {
      const last = this.leading[Math.min(at + trimmedAtOnce, this.leading.length) - 1];
      await send("XTRIM", key, "MINID", idText(last + 1n));
    }
    for (const id of this.inner) await send("XDEL", key, idText(id));
    const deleted = idText(maxDeletedId < lastId ? maxDeletedId : lastId);
    // Some files state fewer entries than they contain, or a lower last id. XSETID refuses that.
    const added = entriesAdded < this.length ? this.length : entriesAdded;
    const counters = ["ENTRIESADDED", `${added}`, "MAXDELETEDID", deleted];
    await send("XSETID", key, idText(lastId < this.topId ? this.topId : lastId), ...counters);
    for (const { name, lastId: delivered, entriesRead } of groups)
      await send("XGROUP", "SETID", key, name, idText(delivered), "ENTRIESREAD", `${entriesRead}`);
  }

  private async fillBelow(end: Id): Promise<void> {
    for (let id = this.referred.at(-1); id !== undefined && id < end; id = this.referred.at(-1)) {
      this.referred.pop();
      if (id <= this.topId) continue;
      await this.send("XADD", this.key, idText(id), "", "");
      this.topId = id;
      (this.length > 0 ? this.inner : this.leading).push(id);
    }
  }

  private async sendGroups({ groups }: StreamState): Promise<void> {
    const { key, send } = this;
    for (const { name, consumers, released } of groups) {
      await send("XGROUP", "CREATE", key, name, "0");
      for (const consumer of consumers) {
        await send("XGROUP", "CREATECONSUMER", key, name, consumer.name);
        for (const { id, deliveredMs, deliveries } of consumer.pending) {
          const state = ["TIME", `${deliveredMs}`, "RETRYCOUNT", `${deliveries}`, "FORCE"];
          await send("XCLAIM", key, name, consumer.name, "0", idText(id), ...state, "JUSTID");
        }
      }
      for (const { id, deliveries } of released) {
        const state = ["RETRYCOUNT", `${deliveries}`, "FORCE"];
        await send("XNACK", key, name, "FAIL", "IDS", "1", idText(id), ...state);
      }
    }
  }

  private async sendProducers({ producers, lastId }: StreamState): Promise<void> {
    if (producers === null) return;
    const { key, send } = this;
    const { seconds, countMax } = producers;
    const messages = producers.messages.flat();
    if (isUnusedProduction(producers, messages.length)) return;
    await send("XCFGSET", key, "IDMP-DURATION", `${seconds}`, "IDMP-MAXSIZE", `${countMax}`);
    for (const { producer, name, id } of messages)
      if (id <= lastId) await send("XIDMPRECORD", key, producer, name, idText(id));
  }
}

/** Sends the commands that create the stream at the input's position. The key must not exist. */
export async function splitStream(
  input: RdbInput,
  type: number,
  key: Buffer,
  send: Send,
): Promise<void> {
  const writer = new StreamWriter(key, send);
  const waiting: Buffer[] = [];
  let bytes = 0;
  const state = await readStream(input, type, async (node) => {
    waiting.push(node);
    bytes += node.length;
    if (bytes < waitingBytesMax) return;
    for (const old of waiting.splice(0, (waiting.length >> 1) + 1)) {
      bytes -= old.length;
      await writer.sendNode(old);
    }
  });
  await writer.finish(waiting, state);
}
