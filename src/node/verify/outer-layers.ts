/**
 * Reads the files of a store below their outer layer. Hazard: that layer would hide a record or a
 * row that has been stored in plaintext by mistake, so a search of the raw files proves little. The
 * keys come from the manifest, so this needs no lock. Nothing that it returns is authenticated.
 * @module
 */
import { basename, dirname } from "node:path";
import { isStrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import { type Kek, moveToKeystore, unwrapAll } from "../../control/deks.ts";
import { Keystore } from "../../crypto/keystore.ts";
import { readHeaderBlock } from "../../formats/files/header.ts";
import { loadPrimitives, type XtsKey } from "../../platform/crypto/primitives.ts";
import { keyringGroup } from "../../replica/files/data-directory.ts";
import { parseName, segmentPath } from "../../storage/store/segments/format/file-names.ts";
import { decodeSegmentHeader } from "../../storage/store/segments/format/header.ts";
import { hintPosition } from "../../storage/store/segments/format/hint.ts";
import { outerCipherOf } from "../../storage/store/segments/format/segment-keys.ts";
import { clusterOfStore } from "../../storage/store/segments/recovery/salvage.ts";
import { manifestKeys } from "../rebuild-keyring-file.ts";

export interface OuterLayer {
  /** The caller must dispose of it. */
  readonly key: XtsKey;
  /** The position at which the file's first byte is decrypted. */
  readonly position: number;
}

export interface OuterLayers extends Disposable {
  /** Null if the file has no outer layer, and "locked" if its key or header is not available. */
  of(path: string): OuterLayer | "locked" | null;
}

/** Without a KEK that fits, the opaque files are locked. @throws Node's errors. */
export async function openOuterLayers(
  disk: Disk,
  dataDir: string,
  keks: readonly Kek[],
): Promise<OuterLayers> {
  const { group, store } = keyringGroup(dataDir);
  const primitives = loadPrimitives();
  const keys = new Keystore(primitives);
  let cluster: Buffer | null = null;
  try {
    cluster = clusterOfStore(disk, store);
    if (cluster !== null && keks.length > 0)
      moveToKeystore(await unwrapAll(manifestKeys(disk, store), cluster, keks), keys);
  } catch (error) {
    if (!isStrongroomError(error)) throw error;
  }
  const of = (path: string): OuterLayer | "locked" | null => {
    const { kind, number } = parseName(basename(path));
    if (number === 0) return null;
    const segment = segmentPath(dirname(path), number);
    if (cluster === null || disk.status(segment) === null) return "locked";
    try {
      const block = readHeaderBlock(disk, segment);
      const { header } = decodeSegmentHeader({ cluster, group }, number, block, segment);
      const key = outerCipherOf({ primitives, keys }, header);
      return key && { key, position: kind === "segment" ? 0 : hintPosition };
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      return "locked";
    }
  };
  return { of, [Symbol.dispose]: () => keys.close() };
}
