/**
 * The part of a replica that erasure uses. It cannot change the replica's role or propose control
 * entries, so the steps that rotate and retire keys also take `KeyRequests`.
 * @module
 */
import type { Replica } from "../../replica/replica.ts";
import type { KeyFiles } from "../key-files.ts";

export interface ErasureReplica
  extends KeyFiles,
    Pick<
      Replica,
      | "state"
      | "jobs"
      | "erasures"
      | "engine"
      | "rewrites"
      | "reclaimer"
      | "hasQueues"
      | "writeRefusal"
    > {
  readonly clockGuard: Pick<Replica["clockGuard"], "sound">;
  readonly executor: Pick<Replica["executor"], "effectsPending">;
  readonly storageKeys: Pick<Replica["storageKeys"], "mayWrite">;
  readonly maintenance: Pick<Replica["maintenance"], "deleteExpired">;
  readonly clusterRole: Pick<Replica["clusterRole"], "shareKeyring">;
}
