/**
 * Records all encrypted blocks of a data directory: every block in every store segment and log
 * file. If one pair of subkey and nonce has two different ciphertexts, AES-GCM is broken (NIST SP
 * 800-38D, section 8).
 * @module
 */

import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { ByteReader } from "../../src/base/bytes.ts";
import { entryHeaderBytes } from "../../src/formats/codec/log-entry.ts";
import { fileSeed } from "../../src/formats/files/framing.ts";
import { decodeFileHeader, type FileKind } from "../../src/formats/files/header.ts";
import { FrameScanner } from "../../src/formats/files/scanner.ts";
import { derivedNonceBytes } from "../../src/platform/crypto/primitives.ts";
import { innerFiles } from "../../src/storage/store/testing/outer-layer.ts";
import { filesBelow } from "./inner-files.ts";

const segmentKind: FileKind = { magic: "STRMSEGM", version: 1 };
const logKind: FileKind = { magic: "SRLOGSEG", version: 1 };
const blockBytes = 4096;
const nonceBytes = 12;
const recordEnvelopeAt = 46;

const nonceInEnvelope = 6;

/** `use | key id | salt or session | write count` → digest of the ciphertext. */
export type Ledger = Map<string, string>;

interface LedgerResult {
  /** Number of pairs in this directory. */
  readonly pairs: number;
  /** Pairs that were already used for other bytes. */
  readonly repeated: string[];
  /** Key ids of the store segments. */
  readonly segmentKeys: Set<number>;
}

class Reading {
  pairs = 0;
  readonly repeated: string[] = [];
  readonly segmentKeys = new Set<number>();
  private readonly ledger: Ledger;

  constructor(ledger: Ledger) {
    this.ledger = ledger;
  }

  add(subkey: string, nonce: Buffer, sealed: Buffer): void {
    // The counter must be unique by itself. The derived bytes would hide a repeated one.
    const pair = `${subkey}|${nonce.toString("hex", derivedNonceBytes)}`;
    const digest = createHash("sha256").update(sealed).digest("base64");
    const before = this.ledger.get(pair);
    if (before !== undefined && before !== digest) this.repeated.push(pair);
    this.ledger.set(pair, digest);
    this.pairs++;
  }

  segment(bytes: Buffer, header: Buffer): void {
    const reader = new ByteReader(header, 16 + 2);
    const number = reader.u32();
    const clear = reader.u8() === 1;
    const keyId = reader.u32();
    reader.bytes(4);
    const salt = reader.bytes(32).toString("hex");
    this.segmentKeys.add(keyId);
    if (clear) return;
    frames(bytes, number, (body) => {
      if (body[0] !== 1) return;
      const nonceAt = recordEnvelopeAt + nonceInEnvelope;
      const nonce = body.subarray(nonceAt, nonceAt + nonceBytes);
      this.add(`S|${keyId}|${salt}`, nonce, body);
    });
  }

  log(bytes: Buffer, header: Buffer): void {
    const number = new ByteReader(header, 16 + 2).safe64();
    frames(bytes, number, (body) => {
      const reader = new ByteReader(body, 8);
      for (let left = reader.u32(); left > 0; left--) this.entry(reader.bytes(reader.u32()));
    });
  }

  private entry(entry: Buffer): void {
    const keyId = entry.readUInt32BE(1);
    if (keyId === 0) return;
    const session = entry.toString("hex", 5, 13);
    const nonceAt = entryHeaderBytes + nonceInEnvelope;
    this.add(`L|${keyId}|${session}`, entry.subarray(nonceAt, nonceAt + nonceBytes), entry);
  }
}

function frames(bytes: Buffer, number: number, visit: (body: Buffer) => void): void {
  const read = (target: Uint8Array, at: number): number => bytes.copy(target, 0, at);
  const file = { path: `file ${number}`, read, size: () => bytes.length, close() {} };
  const scanner = new FrameScanner(file, { seed: fileSeed(number) });
  while (scanner.next()) {
    const { buffer, bodyAt, bodyLength } = scanner;
    visit(buffer.subarray(bodyAt, bodyAt + bodyLength));
  }
}

function headerOf(path: string, bytes: Buffer, kind: FileKind): Buffer | null {
  if (bytes.length < blockBytes || bytes.toString("latin1", 0, 8) !== kind.magic) return null;
  return decodeFileHeader(kind, bytes, path);
}

/**
 * Adds all blocks of a directory. No process may write to it during the call.
 * @param kekFiles - They open the outer layer, below which the nonces of a segment are.
 */
export function enter(ledger: Ledger, directory: string, ...kekFiles: string[]): LedgerResult {
  const reading = new Reading(ledger);
  const keks = kekFiles.map((path) => readFileSync(path));
  for (const [path, bytes] of innerFiles(filesBelow(directory), keks)) {
    const segment = headerOf(path, bytes, segmentKind);
    if (segment !== null) reading.segment(bytes, segment);
    const log = headerOf(path, bytes, logKind);
    if (log !== null) reading.log(bytes, log);
  }
  return reading;
}
