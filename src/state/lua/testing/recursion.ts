/**
 * Finds the functions of a WebAssembly module that can be active several times. Either a function
 * reaches itself through direct calls, or it calls an unknown function: through the table, or
 * through an import that calls the module again. Every recursion contains one of them.
 * @module
 */
import { importedFunctions } from "../meter.ts";
import { type Section, sectionId, sectionsOf, WasmReader } from "../wasm-reader.ts";

/** The import that calls functions of the module. */
const invokeName = "invoke_vii";

const call = 0x10;
const callIndirect = 0x11;

interface Calls {
  /** Positions of the called functions, without the imported ones. */
  readonly direct: ReadonlySet<number>;
  readonly unknown: boolean;
}

/** Positions of these functions in the code section. */
export function recursiveFunctions(bytes: Uint8Array): ReadonlySet<number> {
  const section = (id: number): Section =>
    sectionsOf(bytes).find((each) => each.id === id) as Section;
  // Imported functions are numbered first.
  const imports = importedFunctions(bytes, section(sectionId.import));
  const invoke = imports.indexOf(invokeName);
  const reader = new WasmReader(bytes, section(sectionId.code).start);
  const functions = Array.from({ length: reader.u32() }, () =>
    callsOf(reader, imports.length, invoke),
  );
  const found = new Set<number>();
  for (const [n, { unknown }] of functions.entries())
    if (unknown || reaches(functions, n)) found.add(n);
  return found;
}

function callsOf(reader: WasmReader, imported: number, invoke: number): Calls {
  const direct = new Set<number>();
  let unknown = false;
  const size = reader.u32();
  const end = reader.at + size;
  for (let locals = reader.u32(); locals > 0; locals--) {
    reader.u32();
    reader.byte();
  }
  while (reader.at < end) {
    const opcode = reader.byte();
    const { at } = reader;
    reader.skipImmediates(opcode);
    if (opcode === callIndirect) unknown = true;
    if (opcode !== call) continue;
    const called = new WasmReader(reader.bytes, at).u32();
    if (called === invoke) unknown = true;
    if (called >= imported) direct.add(called - imported);
  }
  return { direct, unknown };
}

/** Whether a function reaches itself through direct calls. */
function reaches(functions: readonly Calls[], from: number): boolean {
  const seen = new Set<number>();
  const open = [...functions[from].direct];
  for (let n = open.pop(); n !== undefined; n = open.pop()) {
    if (n === from) return true;
    if (seen.has(n)) continue;
    seen.add(n);
    open.push(...functions[n].direct);
  }
  return false;
}
