/**
 * The table of settings, in which each setting is declared once. The flags, the environment
 * variables, the configuration file, `--help`, the options of the node and of the library, and the
 * reference page all derive from it. A setting with a Redis name means the same as in Redis.
 * See docs/development/recipes.md#a-setting.
 * @module
 */
import { backupSettings } from "./backup-table.ts";
import {
  clusterSettings,
  etcdSettings,
  failoverSettings,
  sentinelSettings,
} from "./cluster-table.ts";
import {
  basicSettings,
  dataSettings,
  encryptionSettings,
  repairSettings,
  searchSettings,
  storageSettings,
} from "./node-table.ts";
import {
  accessSettings,
  adminSettings,
  connectionSettings,
  redisReplicaSettings,
  sqsSettings,
} from "./server-table.ts";
import type { Setting, ValueOf } from "./spec.ts";

/** The settings by their heading, in the order of `--help` and of the reference page. */
export const settingSections = {
  Basics: basicSettings,
  "Encryption and keys": encryptionSettings,
  "Access and audit": accessSettings,
  "Connections and TLS": connectionSettings,
  "Data and limits": dataSettings,
  Search: searchSettings,
  Storage: storageSettings,
  Backup: backupSettings,
  "Console, metrics and health checks": adminSettings,
  Cluster: clusterSettings,
  Failover: failoverSettings,
  "Connections to etcd": etcdSettings,
  "Sentinel clients": sentinelSettings,
  "SQS queues": sqsSettings,
  "Redis replicas": redisReplicaSettings,
  Repair: repairSettings,
} as const;

/** Turns the union `A | B` into `A & B`. */
type Merged<Union> = (Union extends unknown ? (one: Union) => void : never) extends (
  all: infer All,
) => void
  ? All
  : never;

type Table = Merged<(typeof settingSections)[keyof typeof settingSections]>;

export const settingTable: Table = Object.assign({}, ...Object.values(settingSections));

export type SettingName = keyof Table;

/** The parsed value of each setting. */
export type SettingValues = { readonly [Name in SettingName]: ValueOf<Table[Name]> };

export const settingNames = Object.keys(settingTable) as SettingName[];

/** The names of the settings whose row has this property. */
export function settingsWith(property: "node" | "library" | "configGet"): SettingName[] {
  return settingNames.filter((name) => findSetting(name)?.[property] !== undefined);
}

/** Returns a setting's table row, or null for an unknown name. */
export function findSetting(name: string): Setting | null {
  return Object.hasOwn(settingTable, name) ? settingTable[name as SettingName] : null;
}
