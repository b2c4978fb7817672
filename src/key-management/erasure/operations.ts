/**
 * The erasure calls for operators and other nodes. A prefix never leaves the node that received the
 * request, because it is turned into a mark immediately.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import type {
  ErasureInfo,
  ErasureOperations,
  ErasureState,
  ErasureStatus,
} from "../../replica/api/erasure-api.ts";
import { definePeerCall } from "../../replica/peers/peer-call.ts";
import type { ErasureRow } from "../../replica/shared/erasure-rows.ts";
import { requestBytesOf } from "../requests.ts";
import { expiryMs } from "./backups.ts";
import { lastCertificate, signerOf, usedPublicKeys } from "./certify.ts";
import { recordCopyCall } from "./copies.ts";
import { eraseCall, readyCall, shareCall } from "./deletion.ts";
import type { ErasureReplica } from "./erasure-replica.ts";
import { marksOf } from "./marks.ts";
import { countCall, flushCall } from "./node-steps.ts";
import { etcdCleaningDelay, searchEtcdCall } from "./own-etcd.ts";
import { erasureStep, ownGroup } from "./peers.ts";
import { etcdFiles, uncheckedIn } from "./remains.ts";
import { requireEncryption } from "./schedule.ts";
import { searchedShare } from "./search.ts";
import { jobOf, summaryOf } from "./summary.ts";
import { remindCall } from "./work.ts";

const listedMax = 1000;
const prefixesMax = 10_000;

function stateOf({ erasures }: ErasureReplica, { state, cycle }: ErasureRow): ErasureState {
  if (state !== "deleted") return state;
  if (erasures.get("certificate", cycle) !== null) return "erased";
  if (erasures.get("ended", cycle) !== null) return "expiring";
  return erasures.get("cycle")?.number === cycle ? "erasing" : "deleted";
}

function infoOf(replica: ErasureReplica, row: ErasureRow): ErasureInfo {
  const { id, requestedMs, prefixes, cycle } = row;
  const keys = replica.erasures.get("search")?.found[id] ?? row.keys;
  const state = stateOf(replica, row);
  const ended = replica.erasures.get("ended", cycle);
  const expectedMs = ended === null ? 0 : expiryMs(replica, ended);
  const problem = state === "erased" ? "" : replica.jobs.problemOf(jobOf[state]);
  return { id, state, requestedMs, prefixes, keys, cycle, expectedMs, problem };
}

const statusCall = definePeerCall(
  "erasure.status",
  erasureStep,
  async (replica: ErasureReplica, id: string): Promise<ErasureStatus> => {
    const { erasures } = replica;
    replica.state.requireLeader();
    const summary = summaryOf(replica);
    const rows = erasures.list("erasure").filter((row) => id === "" || row.id === id);
    const newest = rows.sort((one, other) => one.requestedMs - other.requestedMs).slice(-listedMax);
    const search = erasures.get("search");
    const publicKey = signerOf(replica)?.publicKey ?? "";
    const cycle = erasures.get("erasure", id)?.cycle ?? summary.certificate;
    const unchecked = uncheckedIn(erasures.get("certificate", cycle));
    const delay = etcdCleaningDelay(replica);
    const others = unchecked.filter((place) => place !== etcdFiles);
    return {
      ...summary,
      unchecked: delay === "" ? unchecked : [`${etcdFiles}, because ${delay}`, ...others],
      group: ownGroup(replica),
      publicKey,
      formerPublicKeys: usedPublicKeys(replica).filter((key) => key !== publicKey),
      searched: search === null ? 0 : searchedShare(replica, search),
      bytesLeft: summary.step === "rewrite" ? erasures.bytesLeft : 0,
      erasures: newest.map((row) => infoOf(replica, row)),
    };
  },
);

const statementCall = definePeerCall(
  "erasure.statement",
  erasureStep,
  async (replica: ErasureReplica, id: string) => {
    const { erasures } = replica;
    replica.state.requireLeader();
    const row = erasures.get("erasure", id);
    const found =
      id === "latest" ? lastCertificate(replica) : erasures.get("certificate", row?.cycle ?? id);
    if (found !== null) return found.text;
    if (row !== null)
      throw new StrongroomError("ERASE_NOT_CERTIFIED", `it is ${stateOf(replica, row)}`);
    const isBegun =
      erasures.get("ended", id) !== null || String(erasures.get("cycle")?.number) === id;
    if (id === "latest" || isBegun) throw new StrongroomError("ERASE_NOT_CERTIFIED");
    throw new StrongroomError("ERASE_UNKNOWN");
  },
);

export const erasureCalls = [
  eraseCall,
  statusCall,
  statementCall,
  remindCall,
  readyCall,
  shareCall,
  flushCall,
  countCall,
  recordCopyCall,
  searchEtcdCall,
];

/** @param present - Returns the node's current replica, which a cluster member may replace. */
export function erasureOperations(present: () => ErasureReplica): ErasureOperations {
  return {
    async erase(request, { prefixes, urgent, now }) {
      const replica = present();
      const { keystore, primitives } = replica.node;
      const id = requestBytesOf(request).toString("hex");
      if (prefixes.length > prefixesMax || prefixes.some(({ length }) => length === 0))
        throw new StrongroomError(
          "ERASE_REFUSED",
          `at most ${prefixesMax} prefixes are allowed, and none may be empty`,
        );
      if (replica.control.logCutover === 0) replica.requireCaughtUp();
      requireEncryption(replica);
      const secret = () => keystore.macKey(replica.control.active("index")?.id ?? 0, "erasure");
      const marks = prefixes.length === 0 ? null : marksOf(primitives, secret(), prefixes);
      const asked = { id, prefixes: prefixes.length, urgent: urgent || now, now };
      return replica.node.peers.atLeader(eraseCall, { asked, marks });
    },
    status: (id) => present().node.peers.atLeader(statusCall, id),
    statement: (id) => present().node.peers.atLeader(statementCall, id),
  };
}
