/**
 * Gives the audit log its signing key, and keeps the id of the latest run in the data directory.
 * Hazard: the next run signs that id, so it must not come from the log. Its MAC is derived from the
 * index key, because any other key can be retired while the node is down. See
 * docs/formats/audit.md.
 * @module
 */
import { createHmac, timingSafeEqual } from "node:crypto";
import { type AuditKeys, forgedRun, noRun } from "../audit/run.ts";
import { keyringFileFolder } from "../control/keeper.ts";
import type { Replica } from "../replica/replica.ts";

const recordBytesMax = 1024;

const pathOf = ({ node }: Replica): string =>
  `${node.options.dataDir}/${keyringFileFolder}/audit-run`;

function encodeRuns({ node, control }: Replica, runs: readonly string[]): Buffer {
  const key = node.keystore.macKey(control.active("index")?.id ?? 0, "audit-run");
  const text = `1 ${runs.join(",")}`;
  const mac = createHmac("sha256", key).update(`${text} ${node.keeper.document.nodeId}`);
  key.fill(0);
  return Buffer.from(`${text} ${mac.digest("hex")}\n`);
}

function readRuns(replica: Replica): readonly string[] {
  const { disk } = replica.node;
  try {
    const status = disk.status(pathOf(replica));
    if (status === null) return [noRun];
    if (status.kind !== "file" || status.bytes > recordBytesMax) return [forgedRun];
    const found = disk.readFile(pathOf(replica));
    const runs = found.toString().split(" ").at(1)?.split(",") ?? [];
    const expected = encodeRuns(replica, runs);
    return found.length === expected.length && timingSafeEqual(found, expected)
      ? runs
      : [forgedRun];
  } catch {
    // `audit verify` reports it, and the node can still start.
    return [forgedRun];
  }
}

/** @param current - A member replaces its replica when it reopens its data. */
export function auditKeysOf(current: () => Replica): AuditKeys {
  return {
    clusterId: current().node.keeper.document.cluster.toString("hex"),
    signer: () => current().node.keystore.auditSigner(current().control.active("peer")?.id ?? 0),
    readRuns: () => readRuns(current()),
    writeRuns: (runs) =>
      current().node.disk.replaceFile(pathOf(current()), encodeRuns(current(), runs)),
  };
}
