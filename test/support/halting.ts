/**
 * Appends an entry that no key can decrypt to the log of a stopped node, so that the next start
 * halts at it.
 * @module
 */

import { activeKey } from "../../src/control/document.ts";
import { readKeyringFile } from "../../src/control/keeper.ts";
import {
  entryHeaderBytes,
  logDigestOf,
  noLogDigest,
  readEntryHeader,
  writeEntryHeader,
} from "../../src/formats/codec/log-entry.ts";
import { loadPrimitives } from "../../src/platform/crypto/primitives.ts";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { systemScheduler } from "../../src/platform/process/scheduler.ts";
import { openSegmentLog } from "../../src/storage/log/segments/open.ts";

const textBytes = 60;
const envelopeVersion = 1;

/** @returns the index of the entry; 0 if the log is empty and has no session. */
export async function spoilLog(dataDir: string, fileBytes: number): Promise<number> {
  const disk = new NodeDisk();
  const document = readKeyringFile(disk, dataDir)?.document;
  if (document === undefined) throw new Error("no keyring file");
  const log = openSegmentLog({
    disk,
    directory: `${dataDir}/log`,
    cluster: document.cluster as never,
    group: 0 as never,
    scheduler: systemScheduler,
    limits: { fileBytes },
  });
  await log.start();
  try {
    let last = { session: 0n, seq: 0 };
    let previous: Uint8Array = noLogDigest;
    for (const { entry } of log.read(log.first)) {
      last = readEntryHeader(entry);
      previous = logDigestOf(entry, loadPrimitives().sha256);
    }
    if (last.session === 0n) return 0;
    const keyId = activeKey(document, "log");
    const entry = Buffer.alloc(entryHeaderBytes + textBytes, 1);
    writeEntryHeader(entry, 0, { keyId, session: last.session, seq: last.seq + 1, previous });
    entry.writeUInt16BE(envelopeVersion << 8, entryHeaderBytes);
    entry.writeUInt32BE(keyId, entryHeaderBytes + 2);
    return await new Promise<number>((resolve, reject) => {
      log.append(entry, (error, index) => (error === null ? resolve(index) : reject(error)));
    });
  } finally {
    await log.close();
  }
}
