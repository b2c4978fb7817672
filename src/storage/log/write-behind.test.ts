// Goal: whatever must not get ahead of the disk waits for the entries that were confirmed early.
import { expect, test } from "vitest";
import type { LogIndex } from "../../base/brand.ts";
import { ManualTime } from "../../platform/testing/manual-time.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { openOn } from "./testing/segments.ts";
import { WriteBehindLog } from "./write-behind.ts";

const append = (log: WriteBehindLog, mayBeLost: boolean) =>
  new Promise<void>((resolve, reject) =>
    log.append(Buffer.alloc(100, 1), (error) => (error ? reject(error) : resolve()), mayBeLost),
  );

const waiters: Record<string, (log: WriteBehindLog) => Promise<unknown>> = {
  untilDurable: (log) => log.untilDurable(),
  follow: (log) => log.follow(1 as LogIndex).next(),
  clear: (log) => log.clear(1 as LogIndex),
  retireFiles: (log) => log.retireFiles(),
  close: (log) => log.close(),
  "an entry that must not be lost": (log) => append(log, false),
};

test.for(Object.entries(waiters))("write-behind: %s waits for the disk", async ([, wait]) => {
  for (const fails of [false, true]) {
    const disk = new MemoryDisk({ direct: false });
    const durable = () => openOn(disk.fork({ kind: "dropped" })).last;
    const { clock, scheduler } = new ManualTime();
    const log = new WriteBehindLog(openOn(disk), clock, scheduler);
    await log.start();
    await append(log, true);
    expect([log.isDurable, durable()]).toEqual([false, 0]);
    if (fails) disk.fail("sync", "EIO");
    const outcome = await wait(log).then(durable, (error) => error.code);
    expect(outcome).toBe(fails ? "LOG_WRITE_FAILED" : log.last);
  }
});
