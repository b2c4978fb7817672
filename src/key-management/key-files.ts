/**
 * The part of a replica that is needed to examine its files for a key, and to purge them.
 * @module
 */
import type { Replica } from "../replica/replica.ts";

export type KeyFiles = Pick<
  Replica,
  | "node"
  | "cluster"
  | "control"
  | "machine"
  | "databases"
  | "store"
  | "log"
  | "flusher"
  | "backup"
  | "redisReplicas"
  | "logClearing"
  | "hasCaughtUp"
  | "requireCaughtUp"
>;
