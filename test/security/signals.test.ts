// Goal: no other user of the machine can open Node's debugger in a process that has keys in memory.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { pause } from "../../src/platform/testing/wait.ts";
import { Process, root, Server, temporaryFolder } from "../support/server.ts";

test("signals: SIGUSR1 opens no debugger, and the node still serves", async () => {
  const server = await new Server({ withoutLauncher: true }).start();
  server.process?.signal("SIGUSR1");
  await pause(500);
  const client = await server.client();
  expect(await client.call("PING")).toBe("PONG");
  client.close();
  expect((await server.stop()).output).not.toMatch(/debugger/i);
});

test("signals: the start script disables the debugger signal SIGUSR1", async () => {
  const script = join(temporaryFolder(), "signal.mjs");
  writeFileSync(
    script,
    `import { url } from "node:inspector";
    process.kill(process.pid, "SIGUSR1");
    setTimeout(() => console.log(url() ?? "closed"), 500);`,
  );
  const { output } = await new Process(["sh", join(root, "scripts/run.sh"), script]).ended;
  expect(output).toBe("closed\n");
});
