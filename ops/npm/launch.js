#!/usr/bin/env node
// The command of the npm package. A node runs below supervise.sh, which restarts it after a crash.
import { join } from "node:path";

const words = process.argv.slice(2);
if (words[0] === "serve" || (words[0] === "cluster" && words[1] === "join")) {
  const supervisor = join(import.meta.dirname, "supervise.sh");
  const program = join(import.meta.dirname, "strongroom.js");
  const node = [process.execPath, ...process.execArgv, program];
  process.execve("/bin/sh", ["sh", supervisor, ...node, ...words], process.env);
}
await import("./strongroom.js");
