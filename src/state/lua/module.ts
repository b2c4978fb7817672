/**
 * The Lua 5.1 interpreter: a file of the package `wasmoon-lua5.1`, to which the meter adds its
 * counters. A change to the file, the meter, a patch or a limit can change the results of scripts.
 * Then replicas would differ, and so would a replay of the log. Such a change needs a new
 * `engineVersion`, and so does an existing command whose ACL category changes.
 * @module
 */
import { depthMax } from "./imports.ts";
import { meter } from "./meter.ts";
import { patches } from "./patches.ts";
import { refuseModule } from "./wasm-reader.ts";
import { compile, type WasmModule } from "./webassembly.ts";

export const engineVersion = 1;

/** SHA-256 of `liblua5.1.wasm` in version 1.18.10. */
const digest = "cba969b97e8a319eba8996b5df488aed5cdd22a56f2de53b42598e474014e610";
/** The size is 128 MiB, but the system commits only the pages that a script touches. */
const memoryPages = 2048;

/**
 * The file's recursive functions. Finding them would take half of the first script's startup time,
 * so a test does it instead (testing/recursion.ts).
 */
const recursive = [
  "59 200-211 216-217 219-220 223 225-227 229-230 239 242 249 302-304 321-322 337 340 342 344",
  "347-349 353-357 359 361-362 375 385-387 389 391-393 405 410 415-426 438-441 451 454-458",
  "495-496 520 538",
];

export const recursivePositions: ReadonlySet<number> = new Set(
  recursive
    .flatMap((line) => line.split(" "))
    .flatMap((range) => {
      const [first = 0, last = first] = range.split("-").map(Number);
      return Array.from({ length: last - first + 1 }, (_, n) => first + n);
    }),
);

/**
 * @param sha256 - Returns the digest in hexadecimal.
 * @throws StrongroomError SCRIPT_ENGINE_DAMAGED if the file is not the expected one.
 */
export function luaModule(file: Uint8Array, sha256: (data: Uint8Array) => string): WasmModule {
  if (sha256(file) !== digest) refuseModule("the file liblua5.1.wasm is not the expected one");
  const options = { stop: "_emscripten_throw_longjmp", recursive: recursivePositions };
  return compile(meter(file, { ...options, memoryPages, depthMax, patches }));
}
