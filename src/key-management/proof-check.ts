/**
 * Verifies a proof without the node that created it. This requires a data directory from the same
 * cluster, which may be in use, and a KEK that can open it. Nothing is locked or written.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import type { Disk } from "../base/ports.ts";
import { type Kek, moveToKeystore, unwrapAll, wrappedDeks } from "../control/deks.ts";
import { readKeyringFile } from "../control/keeper.ts";
import { verifyKeyringFile } from "../control/keyring-file.ts";
import { macSource } from "../control/macs.ts";
import { retryingAfterFirst } from "../crypto/kek/kek-retry.ts";
import { Keystore } from "../crypto/keystore.ts";
import type { Primitives } from "../platform/crypto/primitives.ts";
import { keepAliveTime } from "../platform/process/scheduler.ts";
import type { Proof } from "../replica/api/key-api.ts";
import { verifyProof } from "./proof.ts";

interface ProofCheckDeps {
  readonly disk: Disk;
  readonly primitives: Primitives;
  readonly keks: readonly Kek[];
}

/** Checks the fields that the verification needs. */
function isProof(value: unknown): value is Proof {
  if (typeof value !== "object" || value === null) return false;
  const proof = value as Partial<Record<keyof Proof, unknown>>;
  const counted = proof.counted;
  return (
    typeof proof.mac === "string" &&
    Number.isSafeInteger(proof.macKeyId) &&
    Array.isArray(proof.unchecked) &&
    Array.isArray(counted) &&
    counted.every((one) => typeof one === "object" && one !== null && Array.isArray(one.files))
  );
}

/**
 * @param text - The proof as JSON.
 * @throws KEY_PROOF_INVALID; CRYPTO_KEY_UNKNOWN if the log key that signed it has been retired;
 *   SIDECAR_*, KEK_*.
 */
export async function checkProof(
  deps: ProofCheckDeps,
  dataDir: string,
  text: string,
): Promise<Proof> {
  const proof = parse(text);
  const read = readKeyringFile(deps.disk, dataDir);
  if (read === null) throw new StrongroomError("SIDECAR_MISSING");
  const { keys, cluster } = read.document;
  if (proof.clusterId !== cluster.toString("hex"))
    throw new StrongroomError("KEY_PROOF_INVALID", "it belongs to another cluster");
  const keystore = new Keystore(deps.primitives);
  try {
    const persist = retryingAfterFirst(keepAliveTime);
    moveToKeystore(await unwrapAll(wrappedDeks(keys), cluster, deps.keks, persist), keystore);
    const macs = macSource(keystore, deps.primitives);
    verifyKeyringFile(read, macs);
    verifyProof(proof, macs);
    return proof;
  } finally {
    keystore.close();
  }
}

function parse(text: string): Proof {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    throw new StrongroomError("KEY_PROOF_INVALID", "the file is not JSON");
  }
  if (!isProof(value)) throw new StrongroomError("KEY_PROOF_INVALID", "the file is not a proof");
  return value;
}
