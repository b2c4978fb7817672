/**
 * Creates the header and keys of a new segment: an unused number, a new random salt and therefore a
 * new subkey, and the previous commit of the chain.
 * @module
 */
import type { Random } from "../../../../base/ports.ts";
import { envelopesMax } from "../../../../crypto/envelope.ts";
import { blockBytes } from "../../../../formats/files/framing.ts";
import { storagePrefix } from "../../../../formats/sealed/place.ts";
import { hintPath, segmentPath } from "../format/file-names.ts";
import {
  encodeSegmentHeader,
  headerMac,
  type SegmentHeader,
  type SegmentPlan,
  saltBytes,
} from "../format/header.ts";
import { segmentMacKey, segmentOuterKey, segmentSubkey } from "../format/segment-keys.ts";
import type { StoreKeysAndPaths } from "./manifest-writer.ts";
import type { Segment } from "./store-state.ts";

/**
 * @param chain - The commit before the segment's first; zeros for the compactor's segments.
 * @returns The plan with keys for the writer, which zeroes them, and the segment's state.
 */
export function newSegment(
  input: StoreKeysAndPaths,
  random: Random,
  number: number,
  chain: { readonly number: number; readonly mac: Buffer },
  sealsMax = envelopesMax,
): { plan: SegmentPlan; segment: Segment } {
  const { keys, primitives, place, directory } = input;
  const active = keys.active();
  const clear = active.keyId === 0;
  const header: SegmentHeader = {
    number,
    keyId: active.keyId,
    opaque: !clear && keys.opaque,
    node16: active.node16,
    epoch: clear ? 0 : active.epoch,
    salt: random.public(saltBytes),
    chainNumber: chain.number,
    chainMac: Buffer.from(chain.mac),
  };
  const macKey = segmentMacKey(primitives, keys, header);
  const mac = primitives.mac(macKey);
  const segment: Segment = {
    header,
    headerMac: headerMac(place, header, mac),
    path: segmentPath(directory, number),
    closed: false,
    length: blockBytes,
    lastMac: header.chainMac,
    records: 0,
    recordBytes: 0,
    deadBytes: 0,
    deadRecords: 0,
    corruption: null,
    leaving: false,
  };
  const plan: SegmentPlan = {
    path: segment.path,
    hintPath: hintPath(directory, number),
    directory,
    number,
    header: encodeSegmentHeader(place, header, mac),
    keyId: header.keyId,
    node16: header.node16,
    epoch: header.epoch,
    subkey: clear ? new Uint8Array(0) : segmentSubkey(keys, header),
    macKey,
    outerKey: segmentOuterKey(input, header),
    prefix: storagePrefix(place),
    chainMac: header.chainMac,
    sealsMax,
  };
  mac.dispose();
  return { plan, segment };
}

/** Zeroes the plan's keys. An executor in another thread works on its own copy. */
export function forgetKeys(plan: SegmentPlan): void {
  plan.subkey.fill(0);
  plan.macKey.fill(0);
  plan.outerKey.fill(0);
}
