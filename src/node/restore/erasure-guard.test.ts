// Goal: a backup that lacks a known erasure is not used, even if its destination hides the record.
import { expect, test, vi } from "vitest";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import { ManualTime } from "../../platform/testing/manual-time.ts";
import type { ErasureOperations } from "../../replica/api/erasure-api.ts";
import { ErasureGuard } from "./erasure-guard.ts";

test("erasure guard: refuses a state from before an erasure that the backup omits", async () => {
  const erasures = [{ id: "e", state: "expiring", prefixes: 1, requestedMs: 2000 }];
  const status = async () => ({ erasures, cycle: 1, certificate: 1, erasedBeforeMs: 500 });
  const operations = { status } as unknown as ErasureOperations;
  await using guard = await ErasureGuard.start(operations, systemScheduler);
  const at = (timeMs: number) => () => guard.requireListed({ erasures: [], timeMs });
  expect(at(1999)).toThrow("PAST_ERASURE_PENDING");
  expect(at(2001)).not.toThrow();
  erasures.pop();
  expect(at(499)).toThrow("BACKUP_TIME_UNAVAILABLE");
});

const idle = { erasures: [], cycle: 1, certificate: 1, erasedBeforeMs: 0 };

test.for(["deleting", "confirming"])(
  "erasure guard: nothing starts while one is %s",
  async (state) => {
    const status = async () => ({ ...idle, erasures: [{ id: "e", state }] });
    await expect(
      ErasureGuard.start({ status } as unknown as ErasureOperations, systemScheduler),
    ).rejects.toThrow("PAST_ERASURE_PENDING");
  },
);

test.for([{ cycle: 2 }, { certificate: 2 }, { erasures: [{ id: "new" }] }])(
  "erasure guard: the work is aborted by %o",
  async (change) => {
    const status = vi.fn(async (): Promise<object> => idle);
    const time = new ManualTime();
    const guard = await ErasureGuard.start(
      { status } as unknown as ErasureOperations,
      time.scheduler,
    );
    await time.advance(1000);
    expect(guard.signal.aborted).toBe(false);
    status.mockResolvedValue({ ...idle, ...change });
    await time.advance(1000);
    expect(guard.signal.reason).toMatchObject({ code: "PAST_ERASURE_PENDING" });
  },
);
