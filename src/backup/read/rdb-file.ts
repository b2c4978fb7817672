/**
 * Writes an RDB file: `"REDIS" | version, 4 digits | body | 0xff | CRC-64`. The file is plaintext.
 * It uses the lowest version that its values allow, so that as many servers as possible can load
 * it.
 * @module
 */
import type { DiskFile } from "../../base/ports.ts";
import { Crc64 } from "../../state/commands/rdb/crc64.ts";
import { timedHashVersion } from "../../state/commands/rdb/timed-hash.ts";
import { type RdbSink, rdbOpcode } from "./rdb.ts";

/** The version of Redis 7.0, which is the first to support functions. */
export const versionMin = 10;
const bufferBytes = 1 << 20;

/** Valkey has used its own magic string since it introduced its own types. */
export function headerOf(version: number): Buffer {
  const word = version >= timedHashVersion.valkey ? "VALKEY" : "REDIS";
  return Buffer.from(word + `${version}`.padStart(9 - word.length, "0"));
}

export class RdbFile implements RdbSink {
  version = versionMin;
  /** The size of the file in bytes. */
  bytes = 0;
  private readonly file: DiskFile;
  private readonly buffer = Buffer.alloc(bufferBytes);
  private used = 0;
  private crc = new Crc64();

  /** @param file - Must be empty. The caller closes it. */
  constructor(file: DiskFile) {
    this.file = file;
    this.write(headerOf(versionMin));
  }

  requireVersion(version: number): void {
    this.version = Math.max(this.version, version);
  }

  write(bytes: Uint8Array): void {
    if (this.used + bytes.length > bufferBytes) this.drain();
    if (bytes.length > bufferBytes) this.append(bytes);
    else {
      this.buffer.set(bytes, this.used);
      this.used += bytes.length;
    }
  }

  /** Finishes the file and makes it durable. */
  finish(): void {
    this.write(Buffer.of(rdbOpcode.end));
    this.drain();
    if (this.version !== versionMin) this.raiseVersion();
    const sum = Buffer.alloc(8);
    sum.writeBigUInt64LE(this.crc.value);
    this.append(sum);
    this.file.sync();
    this.buffer.fill(0);
  }

  /** The checksum covers the header, so it has to be recomputed. */
  private raiseVersion(): void {
    this.file.write(headerOf(this.version), 0);
    this.crc = new Crc64();
    for (let at = 0; at < this.bytes; at += bufferBytes)
      this.crc.add(this.buffer, 0, this.file.read(this.buffer, at));
  }

  private drain(): void {
    this.append(this.buffer.subarray(0, this.used));
    this.used = 0;
  }

  private append(bytes: Uint8Array): void {
    this.crc.add(bytes);
    this.file.write(bytes, this.bytes);
    this.bytes += bytes.length;
  }
}
