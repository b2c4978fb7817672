/**
 * The procedures from which a walk chooses. Each must be possible after any other, and after
 * itself.
 * @module
 */
import type { Operator } from "../operator.ts";
import { changeSettings } from "../settings.ts";
import { restore } from "./backup.ts";
import { moveBackup, runRecoveryDrill, runStagingClone } from "./copies.ts";
import { renewCertificates } from "./credentials.ts";
import {
  addReadReplica,
  growToFive,
  loseThreeMachines,
  loseTwoMachines,
  shrinkToThree,
} from "./five-machines.ts";
import { addGroup, balance, shrink, shrinkAndDetach } from "./groups.ts";
import {
  changeAllKeks,
  changeKek,
  erase,
  lockOut,
  longAbsence,
  retire,
  rewrite,
  rotate,
  stealMachine,
} from "./keys.ts";
import { loseEtcd, replaceEtcdMember, replaceNode, restartAll, upgrade } from "./machines.ts";
import { makeMistakes } from "./mistakes.ts";
import {
  emptyDataDirectory,
  loseMajority,
  loseOwnEtcd,
  replaceDeadMachine,
  replaceLiveMachine,
  replaceOwnMember,
} from "./own-etcd.ts";

export type Procedure = (operator: Operator) => Promise<void>;

type Procedures = Readonly<Record<string, Procedure>>;

const common: Procedures = {
  "rotate-storage": (operator) => rotate(operator, "storage"),
  "rotate-log": (operator) => rotate(operator, "log"),
  "rotate-peer": (operator) => rotate(operator, "peer"),
  "long-absence": longAbsence,
  rewrite,
  retire,
  "change-kek": changeKek,
  "lock-out": lockOut,
  erase,
  restore,
  "recovery-drill": runRecoveryDrill,
  "staging-clone": runStagingClone,
  "move-backup": moveBackup,
  "renew-certificates": renewCertificates,
  "change-settings": changeSettings,
  upgrade,
  "restart-all": restartAll,
  "make-mistakes": makeMistakes,
};

const withExternalEtcd: Procedures = {
  ...common,
  "replace-node": replaceNode,
  "replace-etcd-member": replaceEtcdMember,
  "lose-etcd": loseEtcd,
  "add-group": addGroup,
  balance,
  shrink,
  "shrink-and-detach": shrinkAndDetach,
};

const withOwnEtcd: Procedures = {
  ...common,
  "replace-dead-machine": replaceDeadMachine,
  "replace-live-machine": replaceLiveMachine,
  "replace-own-member": replaceOwnMember,
  "empty-data-dir": emptyDataDirectory,
  "lose-majority": loseMajority,
  "lose-own-etcd": loseOwnEtcd,
  "add-read-replica": addReadReplica,
  "grow-to-five": growToFive,
  "shrink-to-three": shrinkToThree,
  "lose-two-of-five": loseTwoMachines,
  "lose-three-of-five": loseThreeMachines,
  "steal-machine": stealMachine,
  "change-all-keks": changeAllKeks,
};

export const procedures: Procedures = { ...withExternalEtcd, ...withOwnEtcd };

export const appliesTo = (history: string, name: string): boolean =>
  name in (["own-etcd", "rc.2"].includes(history) ? withOwnEtcd : withExternalEtcd);
