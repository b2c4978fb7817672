import type { LogIndex } from "../../../base/brand.ts";
import { systemScheduler } from "../../../platform/process/scheduler.ts";
import { logSuite } from "../suite.ts";
import { type SharedLog, SharedStorage } from "./shared-log.ts";

const self = { nodeId: "one", peerAddress: "", clientAddress: "" };
let storage = new SharedStorage(systemScheduler);

logSuite(
  "shared in memory",
  {
    open: async () => {
      const log = await storage.connect().openLog(self);
      // A node leads when it has followed the log to its end.
      for await (const _ of log.follow((log.last + 1) as LogIndex));
      return log;
    },
    kill: async (log) => (log as SharedLog).leave(),
    reset: async () => {
      storage = new SharedStorage(systemScheduler);
    },
  },
  { keptAfterTruncateMax: 0, entryBytes: 200_000 },
);
