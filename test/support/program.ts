/**
 * The program that the process tests run: the same bundle as `npm start`.
 * @module
 */
import { execFileSync } from "node:child_process";
import { join } from "node:path";

const script = join(import.meta.dirname, "../../scripts/program.sh");

/** Path of the bundle's main file. It is built if the sources have changed. */
export const program = execFileSync("sh", [script, "--build"], { encoding: "utf8" }).trim();
if (!program.endsWith(".js")) throw new Error("the program could not be bundled");
