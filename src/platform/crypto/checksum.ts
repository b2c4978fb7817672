/**
 * CRC-32 (ISO 3309, as in zlib), computed by the native addon if it is loaded and by node:zlib
 * otherwise. Both return the same value. A CRC detects accidental corruption, not forgery.
 * @module
 */
import { crc32 } from "node:zlib";
import { loadNative } from "../native/native.ts";

const native = loadNative();

/** CRC-32 of `data[at, at + length)`, continued from the CRC `start`. Pass 0 to start a new CRC. */
export const crc32Of: (data: Uint8Array, at: number, length: number, start: number) => number =
  native === null
    ? (data, at, length, start) => crc32(data.subarray(at, at + length), start)
    : (data, at, length, start) => native.crc32(data, at, length, start);
