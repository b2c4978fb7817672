// Goal: a command that is waiting for a node ends on Ctrl-C and SIGTERM, and takes no further step.
// Method: real processes whose admin port accepts the connection and never responds.
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { expect, test } from "vitest";
import { startProgram } from "../support/program.ts";
import { freePort, temporaryFolder } from "../support/server.ts";

test.for([
  ["cluster balance", "SIGINT", 130],
  ["cluster remove-group 1 --force --give-slots-to 0", "SIGTERM", 143],
  ["keys rewrite 1 --wait", "SIGINT", 130],
  ["erase --prefix customer:", "SIGINT", 130],
  ["erase status", "SIGHUP", 129],
] as const)("interrupt: `%s` ends on %s", async ([command, signal, status]) => {
  await using silent = createServer((socket) => socket.on("error", () => {}).resume());
  const port = await freePort();
  await once(silent.listen(port, "127.0.0.1"), "listening");
  const token = join(temporaryFolder(), "token");
  writeFileSync(token, "unused");
  const target = ["--url", `http://127.0.0.1:${port}`, "--token-file", token];
  const run = startProgram([...command.split(" "), ...target]);
  await Promise.race([once(silent, "connection"), run.ended]);
  run.signal(signal);
  expect(await run.ended).toMatchObject({ status });
});
