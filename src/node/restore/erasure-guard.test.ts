// Goal: a backup that lacks a known erasure is not used, even if its destination hides the record.
import { expect, test } from "vitest";
import { systemScheduler } from "../../platform/process/scheduler.ts";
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
