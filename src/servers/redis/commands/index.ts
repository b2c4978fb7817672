/**
 * All connection and server commands, by family.
 * @module
 */
import type { ServerCommand } from "../context.ts";
import { administrationCommands } from "./administration/index.ts";
import { clusterCommands } from "./cluster/index.ts";
import { connectionCommands } from "./connection/index.ts";
import { introspectionCommands } from "./introspection/index.ts";
import { persistenceCommands } from "./persistence/index.ts";
import { pubsubCommands } from "./pubsub/index.ts";
import { replicationCommands } from "./replication/index.ts";
import { transactionsCommands } from "./transactions/index.ts";

export const serverCommands: readonly ServerCommand[] = [
  ...connectionCommands,
  ...transactionsCommands,
  ...pubsubCommands,
  ...clusterCommands,
  ...administrationCommands,
  ...introspectionCommands,
  ...persistenceCommands,
  ...replicationCommands,
];
