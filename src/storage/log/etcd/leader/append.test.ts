// Goal: an append whose response is lost is neither duplicated nor mistaken for a refusal.
// Method: a channel that executes transactions on a map, and loses one response.
import { expect, test } from "vitest";
import { GrpcError } from "../../../../platform/net/grpc.ts";
import { systemClock } from "../../../../platform/process/clock.ts";
import { systemScheduler } from "../../../../platform/process/scheduler.ts";
import type { EtcdChannel } from "../client/channel.ts";
import type { EtcdTransaction, Operation, RevisionComparison } from "../client/requests.ts";
import type { KeyValue, TransactionResult } from "../client/responses.ts";
import { GroupKeys } from "../format/keys.ts";
import { etcdLogDefaults } from "../format/limits.ts";
import { LogTail } from "../group/tail.ts";
import { Appender } from "./append.ts";
import type { EtcdLeader } from "./lead.ts";

const keys = new GroupKeys("/test");

/** Supports what appends need. A range compares as empty. */
class FakeEtcd {
  readonly revisions = new Map<string, number>([[keys.leader.toString(), 1]]);
  private readonly values = new Map<string, Uint8Array>();
  private revision = 1;
  /** Called after a transaction was executed. */
  executed: (transaction: EtcdTransaction) => void = () => {};

  async transact(transaction: EtcdTransaction): Promise<TransactionResult> {
    const { compare = [], success, failure = [] } = transaction;
    const holds = (compare as readonly RevisionComparison[]).every(
      ({ key, end, to }) => (end === undefined ? this.revisionOf(key) : 0) === to,
    );
    const ranges = (holds ? success : failure).flatMap((operation) => this.run(operation));
    this.executed(transaction);
    return { succeeded: holds, revision: this.revision, ranges };
  }

  private revisionOf(key: Buffer): number {
    return this.revisions.get(key.toString()) ?? 0;
  }

  private run(operation: Operation) {
    const { key } = operation;
    if (operation.kind === "put") {
      this.revisions.set(key.toString(), ++this.revision);
      this.values.set(key.toString(), operation.value);
    }
    if (operation.kind !== "get") return [];
    const modRevision = this.revisionOf(key);
    const value = this.values.get(key.toString());
    const found = modRevision === 0 ? [] : [{ key, value, modRevision } as KeyValue];
    return [{ found, more: false, count: found.length }];
  }
}

test.each([10, 25])(
  "append: an entry of %i bytes is written once if its answer is lost",
  async (bytes) => {
    const etcd = new FakeEtcd();
    const term = 1;
    let ends = 0;
    const leadership = {
      term,
      leads: true,
      resigning: false,
      mine: { key: keys.leader, revision: "modified", is: "equal", to: term },
      depose: () => void ends++,
      resign: async () => void ends++,
    };
    const appender = new Appender({
      channel: etcd as unknown as EtcdChannel,
      keys,
      tail: new LogTail(),
      leadership: leadership as unknown as EtcdLeader,
      clock: systemClock,
      scheduler: systemScheduler,
      limits: { ...etcdLogDefaults, partBytesMax: 10 },
      inFlightMax: () => 4,
    });
    const name = keys.entry(1).toString();
    etcd.executed = ({ success }) => {
      if (!success.some(({ kind, key }) => kind === "put" && key.toString() === name)) return;
      etcd.executed = () => {};
      throw new GrpcError(14, "the answer is lost");
    };
    const index = await new Promise((resolve) =>
      appender.append(Buffer.alloc(bytes, 1), (_, at) => resolve(at)),
    );
    expect([index, ends]).toEqual([1, 0]);
  },
);
