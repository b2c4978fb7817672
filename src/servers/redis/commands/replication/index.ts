/**
 * Redis's replication commands.
 * @module
 */

import type { ServerCommand } from "../../context.ts";
import { failover } from "./failover.ts";
import { replicaof, slaveof } from "./replicaof.ts";
import { role } from "./role.ts";
import { sentinel } from "./sentinel.ts";
import { psync, replconf, sync } from "./sync.ts";
import { wait, waitaof } from "./wait.ts";

export const replicationCommands: readonly ServerCommand[] = [
  failover,
  replicaof,
  slaveof,
  role,
  sentinel,
  psync,
  replconf,
  sync,
  wait,
  waitaof,
];
