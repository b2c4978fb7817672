#!/usr/bin/env node
// The command of the npm package. A node runs below supervise.sh, which restarts it after a crash.
// Old versions of Node.js must be able to parse this file, so it has no top-level await.
import { join } from "node:path";

function start() {
  const words = process.argv.slice(2);
  if (words[0] === "serve" || (words[0] === "cluster" && ["init", "join"].includes(words[1]))) {
    const supervisor = join(import.meta.dirname, "supervise.sh");
    const program = join(import.meta.dirname, "strongroom.js");
    const node = [process.execPath, ...process.execArgv, program];
    process.execve("/bin/sh", ["sh", supervisor, ...node, ...words], process.env);
  }
  return import("./strongroom.js");
}

function refuse(error) {
  console.error(error.message);
  process.exitCode = 1;
}

import("../platform/process/node-version.js").then(start, refuse);
