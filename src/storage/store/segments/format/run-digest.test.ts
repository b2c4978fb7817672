// Goal: a commit's MAC covers every byte of its run that no other tag authenticates.
import { expect, test } from "vitest";
import {
  commitMacAt,
  commitMacBytes,
  kindControl,
  kindPut,
  kindTombstone,
  recordTagBytes,
  recordTextAt,
} from "../../../../formats/codec/record.ts";
import { frameHeaderBytes } from "../../../../formats/files/framing.ts";
import { nodePrimitives } from "../../../../platform/crypto/node.ts";
import { RunDigest } from "./run-digest.ts";

const textBytes = 3;
const bodyBytes = recordTextAt + textBytes + recordTagBytes;

test.each([
  ["a sealed put", kindPut, true, textBytes],
  ["an unencrypted put", kindPut, false, 0],
  ["a tombstone", kindTombstone, true, 0],
  ["a control record", kindControl, true, 0],
])("run digest: it binds %s to its commit and to the previous one", (_, kind, sealed, skipped) => {
  const digest = new RunDigest(nodePrimitives.mac(Buffer.alloc(32, 7)));
  const previous = Buffer.alloc(commitMacBytes);
  const frame = Buffer.alloc(frameHeaderBytes + bodyBytes, kind);
  const commit = Buffer.alloc(commitMacAt);
  const sign = () => {
    const mac = Buffer.alloc(commitMacBytes);
    digest.begin(previous);
    digest.add(frame, 0, bodyBytes, sealed);
    digest.finish(commit, 0, mac, 0);
    return mac;
  };
  const original = sign();
  const ignoredIn = (bytes: Buffer) =>
    [...bytes.keys()].filter((at) => {
      bytes[at] ^= 1;
      const mac = sign();
      bytes[at] ^= 1;
      return mac.equals(original);
    });
  expect([previous, frame.subarray(0, 4), commit].map(ignoredIn)).toEqual([[], [], []]);
  const ciphertext = Array.from({ length: skipped }, (_, at) => recordTextAt + at);
  expect(ignoredIn(frame.subarray(frameHeaderBytes))).toEqual(ciphertext);
});
