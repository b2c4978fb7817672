// Goal: a node on a slow link gets a view of its group, however long the log is.
// Method: a channel on which large responses time out.
import { expect, test } from "vitest";
import { Signal } from "../../../../base/signal.ts";
import { GrpcError, grpcStatus } from "../../../../platform/net/grpc.ts";
import { systemClock as clock } from "../../../../platform/process/clock.ts";
import { systemScheduler as scheduler } from "../../../../platform/process/scheduler.ts";
import type { EtcdChannel } from "../client/channel.ts";
import type { EtcdTransaction, Get } from "../client/requests.ts";
import { GroupKeys, isIn } from "../format/keys.ts";
import { Observer } from "./observer.ts";
import { LogTail } from "./tail.ts";
import { GroupView } from "./view.ts";

test("observer: finds the end of the log after a time-out, and after it has shrunk", async () => {
  const keys = new GroupKeys("/test");
  const entries = Array.from({ length: 500 }, (_, n) => {
    return { key: keys.entry(n + 1), value: Buffer.alloc(0), createRevision: 1, modRevision: 1 };
  });
  let timeouts = 0;
  const read = ({ key, end = Buffer.of(...key, 0), limit = Infinity }: Get) => {
    const all = entries.filter((entry) => isIn(entry.key, { key, end }));
    if (Math.min(all.length, limit) <= 100)
      return { found: all.slice(0, limit), more: all.length > limit, count: all.length };
    expect(++timeouts).toBe(1);
    throw new GrpcError(grpcStatus.deadlineExceeded, "no answer");
  };
  const channel = {
    transact: async ({ success }: EtcdTransaction) => {
      return { succeeded: true, revision: 1, ranges: (success as Get[]).map(read) };
    },
    subscribe: () => () => {},
  } as unknown as EtcdChannel;
  const tail = new LogTail();
  const observer = new Observer({
    keys,
    tail,
    clock,
    scheduler,
    validMs: 2000,
    channels: { control: channel, watch: channel },
    view: new GroupView(clock, { incarnation: "" }, null),
    changed: new Signal(scheduler),
    leaderChanged: () => {},
  });
  await observer.refresh();
  expect([timeouts, tail.first, tail.last]).toEqual([1, 1, 500]);
  entries.length = 60;
  await observer.refresh();
  expect([tail.first, tail.last]).toEqual([1, 60]);
});
