/**
 * Adds counters to the code of a WebAssembly module. Every function call and every loop iteration
 * takes one unit of `fuel`, so a script stops at the same instruction on every replica, even inside
 * a pattern match or a sort. Recursive functions count their depth, because how deep V8's own stack
 * reaches depends on how it compiled the code, which differs between replicas. The sign of a NaN
 * depends on the CPU, so the code gets a fixed one wherever it looks at the bits of a number.
 *
 * If a counter exceeds its limit, the code calls `stop`, an import that throws or adds fuel.
 * @module
 */
import { refuseModule, type Section, sectionId, sectionsOf, WasmReader } from "./wasm-reader.ts";

interface MeterOptions {
  /** Name of the import that is called when a counter reaches its limit. */
  readonly stop: string;
  /** Code positions of the functions that can call themselves, directly or indirectly. */
  readonly recursive: ReadonlySet<number>;
  /** Size of the memory in 64 KiB pages. The memory never grows. */
  readonly memoryPages: number;
  /** Code to insert, keyed by the module offset just after an instruction. */
  readonly patches: ReadonlyMap<number, Uint8Array>;
  readonly depthMax: number;
}

const i32 = 0x7f;
const f64 = 0x7c;
export const op = {
  noResult: 0x40,
  block: 0x02,
  loop: 0x03,
  if: 0x04,
  end: 0x0b,
  br: 0x0c,
  return: 0x0f,
  call: 0x10,
  callIndirect: 0x11,
  drop: 0x1a,
  select: 0x1b,
  localGet: 0x20,
  localTee: 0x22,
  get: 0x23,
  set: 0x24,
  load: 0x28,
  loadByte: 0x2d,
  const: 0x41,
  constDouble: 0x44,
  less: 0x48,
  below: 0x49,
  greater: 0x4a,
  sameDouble: 0x61,
  lessDouble: 0x63,
  greaterDouble: 0x64,
  add: 0x6a,
  subtract: 0x6b,
  and: 0x71,
  bitsOfDouble: 0xbd,
} as const;
const { noResult } = op;
/** The global that holds the C stack pointer. The stack grows downwards. */
const stackPointer = 0;

/** Encodes an unsigned number. */
export function unsigned(value: number): number[] {
  const bytes: number[] = [];
  for (let left = value; ; left >>>= 7) {
    if (left < 128) return [...bytes, left];
    bytes.push((left & 127) | 128);
  }
}

/** Encodes a positive signed number. */
export function signed(value: number): number[] {
  const bytes = unsigned(value);
  const last = bytes.pop() as number;
  return last < 64 ? [...bytes, last] : [...bytes, last | 128, 0];
}

const named = (name: string): number[] => [name.length, ...Buffer.from(name, "latin1")];

/** The instructions that are inserted. */
interface Inserted {
  readonly patches: ReadonlyMap<number, Uint8Array>;
  readonly fuel: Uint8Array;
  readonly enter: Uint8Array;
  readonly leave: Uint8Array;
  readonly noteStack: Uint8Array;
}

function insertedCode(fuel: number, stop: number, { depthMax, patches }: MeterOptions): Inserted {
  const add = (global: number[], change: number): number[] => [
    ...[op.get, ...global, op.const, 1, change, op.set, ...global],
  ];
  const check = (global: number[], limit: number, compare: number): number[] => [
    ...[op.get, ...global, op.const, ...signed(limit), compare],
    ...[op.if, noResult, op.call, ...unsigned(stop), op.end],
  ];
  const [ofFuel, ofDepth, ofStackLow] = [0, 1, 2].map((n) => unsigned(fuel + n));
  return {
    patches,
    fuel: Uint8Array.from([...add(ofFuel, op.subtract), ...check(ofFuel, 0, op.less)]),
    enter: Uint8Array.from([...add(ofDepth, op.add), ...check(ofDepth, depthMax, op.greater)]),
    leave: Uint8Array.from(add(ofDepth, op.subtract)),
    noteStack: Uint8Array.from([
      ...[op.get, stackPointer, op.get, ...ofStackLow, op.below],
      ...[op.if, noResult, op.get, stackPointer, op.set, ...ofStackLow, op.end],
    ]),
  };
}

interface FunctionType {
  readonly parameters: number;
  /** The result type as one byte, or `noResult` if there is none. */
  readonly result: number;
}

function functionTypes(bytes: Uint8Array, types: Section, functions: Section): FunctionType[] {
  const reader = new WasmReader(bytes, types.start);
  const known = Array.from({ length: reader.u32() }, () => {
    reader.byte();
    const parameters = reader.u32();
    reader.at += parameters;
    const count = reader.u32();
    if (count > 1) refuseModule("a function with several results");
    return { parameters, result: count === 0 ? noResult : reader.byte() };
  });
  const indices = new WasmReader(bytes, functions.start);
  return Array.from({ length: indices.u32() }, () => known[indices.u32()] as FunctionType);
}

/** Copies the local variable declarations and adds a local of type f64. */
function withLocal(reader: WasmReader, parameters: number): { code: Uint8Array; added: number } {
  const groups = reader.u32();
  const start = reader.at;
  let added = parameters;
  for (let n = 0; n < groups; n++) {
    added += reader.u32();
    reader.byte();
  }
  const declared = reader.bytes.subarray(start, reader.at);
  return { code: Uint8Array.from([...unsigned(groups + 1), ...declared, 1, f64]), added };
}

/** Replaces a NaN on the stack with the NaN that x86-64 CPUs produce. */
function fixedNan(local: number): Uint8Array {
  const variable = unsigned(local);
  const get = [op.localGet, ...variable];
  const nan = [op.constDouble, 0, 0, 0, 0, 0, 0, 0xf8, 0xff];
  return Uint8Array.from([
    op.localTee,
    ...variable,
    ...nan,
    ...get,
    ...get,
    op.sameDouble,
    op.select,
  ]);
}

/** Rewrites one function. Its code is `reader.bytes[reader.at, end)`. */
function meterFunction(
  reader: WasmReader,
  end: number,
  code: Inserted,
  { parameters, result }: FunctionType,
  isRecursive: boolean,
): Uint8Array[] {
  const { bytes } = reader;
  const locals = withLocal(reader, parameters);
  const parts = [locals.code, code.fuel];
  // Wrapping the code in a block catches branches to its end, so that every exit goes through
  // `leave`.
  if (isRecursive) parts.push(code.enter, Uint8Array.of(op.block, result));
  let from = reader.at;
  let nesting = 0;
  while (reader.at < end) {
    const at = reader.at;
    const opcode = reader.byte();
    reader.skipImmediates(opcode);
    if (opcode === op.block || opcode === op.loop || opcode === op.if) nesting++;
    else if (opcode === op.end) nesting--;
    if (opcode === op.loop) {
      parts.push(bytes.subarray(from, reader.at), code.fuel);
      from = reader.at;
    } else if (opcode === op.return && isRecursive) {
      parts.push(bytes.subarray(from, at), Uint8Array.from([op.br, ...unsigned(nesting)]));
      from = reader.at;
    } else if (opcode === op.set && bytes[at + 1] === stackPointer) {
      parts.push(bytes.subarray(from, reader.at), code.noteStack);
      from = reader.at;
    } else if (opcode === op.bitsOfDouble) {
      parts.push(bytes.subarray(from, at), fixedNan(locals.added));
      from = at;
    }
    const patch = code.patches.get(reader.at);
    if (patch === undefined) continue;
    parts.push(bytes.subarray(from, reader.at), patch);
    from = reader.at;
  }
  if (reader.at !== end || nesting !== -1) refuseModule("the end of a function");
  parts.push(bytes.subarray(from, end));
  if (isRecursive) parts.push(code.leave, Uint8Array.of(op.end));
  return parts;
}

const sizeOf = (parts: readonly Uint8Array[]): number =>
  parts.reduce((sum, part) => sum + part.length, 0);

function meterCode(
  bytes: Uint8Array,
  section: Section,
  code: Inserted,
  types: readonly FunctionType[],
  recursive: ReadonlySet<number>,
): Uint8Array[] {
  const reader = new WasmReader(bytes, section.start);
  const count = reader.u32();
  const parts: Uint8Array[] = [Uint8Array.from(unsigned(count))];
  for (let n = 0; n < count; n++) {
    const size = reader.u32();
    const type = types[n];
    const body = meterFunction(reader, reader.at + size, code, type, recursive.has(n));
    parts.push(Uint8Array.from(unsigned(sizeOf(body))), ...body);
  }
  return parts;
}

/** Positions of the imported functions. Only functions may be imported. */
export function importedFunctions(bytes: Uint8Array, section: Section): string[] {
  const reader = new WasmReader(bytes, section.start);
  return Array.from({ length: reader.u32() }, () => {
    reader.name();
    const name = reader.name();
    if (reader.byte() !== 0) refuseModule("an import that is not a function");
    reader.u32();
    return name;
  });
}

/** Adds elements to the end of a section that is a list. */
function extended(bytes: Uint8Array, { start, end }: Section, added: number[][]): Uint8Array[] {
  const reader = new WasmReader(bytes, start);
  const count = Uint8Array.from(unsigned(reader.u32() + added.length));
  return [count, bytes.subarray(reader.at, end), Uint8Array.from(added.flat())];
}

/**
 * Returns the module with its counters, which it exports as the globals `fuel` and `depth`. The
 * global `stackLow` tracks the lowest value of the C stack pointer.
 * @throws StrongroomError SCRIPT_ENGINE_DAMAGED for a module that uses unexpected features.
 */
export function meter(bytes: Uint8Array, options: MeterOptions): Buffer {
  const sections = sectionsOf(bytes);
  const section = (id: number): Section =>
    sections.find((each) => each.id === id) ?? refuseModule(`no section ${id}`);
  const imports = importedFunctions(bytes, section(sectionId.import));
  const fuel = new WasmReader(bytes, section(sectionId.global).start).u32();
  const code = insertedCode(fuel, imports.indexOf(options.stop), options);
  const types = functionTypes(bytes, section(sectionId.type), section(sectionId.function));
  const counter = [i32, 1, op.const, 0, op.end];
  const changed = (each: Section): Uint8Array[] => {
    const { id, start, end } = each;
    const pages = unsigned(options.memoryPages);
    if (id === sectionId.memory) return [Uint8Array.from([1, 1, ...pages, ...pages])];
    if (id === sectionId.global) return extended(bytes, each, [counter, counter, counter]);
    if (id === sectionId.export) {
      const exported = ["fuel", "depth", "stackLow"].map((name, n) => [
        ...named(name),
        3,
        ...unsigned(fuel + n),
      ]);
      return extended(bytes, each, exported);
    }
    if (id === sectionId.code) return meterCode(bytes, each, code, types, options.recursive);
    return [bytes.subarray(start, end)];
  };
  const parts: Uint8Array[] = [bytes.subarray(0, 8)];
  for (const each of sections) {
    const content = changed(each);
    parts.push(Uint8Array.from([each.id, ...unsigned(sizeOf(content))]), ...content);
  }
  return Buffer.concat(parts);
}
