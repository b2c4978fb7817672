/**
 * The procedures from which a walk chooses. Each must be possible after any other, and after
 * itself.
 * @module
 */
import type { Operator } from "../operator.ts";
import { restore } from "./backup.ts";
import { changePassword, renewCertificates } from "./credentials.ts";
import { addGroup, balance } from "./groups.ts";
import { changeKek, erase, lockOut, retire, rewrite, rotate } from "./keys.ts";
import { loseEtcd, replaceEtcdMember, replaceNode, restartAll, upgrade } from "./machines.ts";

export type Procedure = (operator: Operator) => Promise<void>;

export const procedures: Readonly<Record<string, Procedure>> = {
  "rotate-storage": (operator) => rotate(operator, "storage"),
  "rotate-log": (operator) => rotate(operator, "log"),
  "rotate-peer": (operator) => rotate(operator, "peer"),
  rewrite,
  retire,
  "change-kek": changeKek,
  "lock-out": lockOut,
  erase,
  "replace-node": replaceNode,
  "replace-etcd-member": replaceEtcdMember,
  "lose-etcd": loseEtcd,
  restore,
  "renew-certificates": renewCertificates,
  "change-password": changePassword,
  "add-group": addGroup,
  balance,
  upgrade,
  "restart-all": restartAll,
};
