/**
 * Reads the parts of a WebAssembly module that the meter needs. WebAssembly Core Specification 2.0,
 * section 5 (binary format).
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";

export const sectionId = {
  type: 1,
  import: 2,
  function: 3,
  memory: 5,
  global: 6,
  export: 7,
  code: 10,
} as const;

/** A section's contents, `bytes[start, end)`. */
export interface Section {
  readonly id: number;
  readonly start: number;
  readonly end: number;
}

export function refuseModule(detail: string): never {
  throw new StrongroomError("SCRIPT_ENGINE_DAMAGED", detail);
}

/** A position in a module. */
export class WasmReader {
  readonly bytes: Uint8Array;
  at: number;

  constructor(bytes: Uint8Array, at = 0) {
    this.bytes = bytes;
    this.at = at;
  }

  byte(): number {
    return this.bytes[this.at++];
  }

  /** Reads an unsigned LEB128 number. */
  u32(): number {
    let value = 0;
    for (let shift = 0; ; shift += 7) {
      const byte = this.byte();
      value |= (byte & 127) << shift;
      if (byte < 128) return value >>> 0;
    }
  }

  /** Skips a LEB128 number of any length. */
  skipNumber(): void {
    while (this.byte() >= 128);
  }

  /** Skips a length-prefixed list of bytes. */
  skipBytes(): void {
    const length = this.u32();
    this.at += length;
  }

  name(): string {
    const length = this.u32();
    this.at += length;
    return Buffer.from(this.bytes.subarray(this.at - length, this.at)).toString("latin1");
  }

  /** Skips the immediate arguments of an instruction whose opcode was just read. */
  skipImmediates(opcode: number): void {
    if (opcode === 0x0e) for (let left = this.u32(); left >= 0; left--) this.skipNumber();
    else if (opcode === 0x11 || (opcode >= 0x28 && opcode <= 0x3e)) {
      this.skipNumber();
      this.skipNumber();
    } else if (opcode === 0x1c) this.skipBytes();
    else if (opcode === 0x43) this.at += 4;
    else if (opcode === 0x44) this.at += 8;
    else if (opcode === 0xfc) this.skipExtended();
    else if (hasOneNumber(opcode)) this.skipNumber();
    else if (!isPlain(opcode)) refuseModule(`opcode 0x${opcode.toString(16)}`);
  }

  /** The only two-byte opcodes expected here are conversions, which do not access memory. */
  private skipExtended(): void {
    const second = this.u32();
    if (second > 7) refuseModule(`opcode 0xfc ${second}`);
  }
}

/** Blocks, branches, calls, variables, constants and memory size instructions. */
function hasOneNumber(opcode: number): boolean {
  if (opcode >= 0x02 && opcode <= 0x04) return true;
  if (opcode === 0x0c || opcode === 0x0d || opcode === 0x10) return true;
  return (opcode >= 0x20 && opcode <= 0x24) || (opcode >= 0x3f && opcode <= 0x42);
}

function isPlain(opcode: number): boolean {
  if (opcode <= 0x01 || opcode === 0x05 || opcode === 0x0b || opcode === 0x0f) return true;
  return opcode === 0x1a || opcode === 0x1b || (opcode >= 0x45 && opcode <= 0xc4);
}

export function sectionsOf(bytes: Uint8Array): Section[] {
  const reader = new WasmReader(bytes, 8);
  const sections: Section[] = [];
  while (reader.at < bytes.length) {
    const id = reader.byte();
    const length = reader.u32();
    sections.push({ id, start: reader.at, end: reader.at + length });
    reader.at += length;
  }
  return sections;
}
