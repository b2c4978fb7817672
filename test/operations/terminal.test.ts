// Goal: a person at a terminal reads sentences, whereas a log collector gets JSON.
// Method: script(1) gives the node a pseudo-terminal.
import { expect, onTestFinished, test } from "vitest";
import { Server } from "../support/server.ts";

const onTerminal = [
  "bash",
  "-c",
  'SHELL=$BASH exec script -qec "$(printf "%q " "$@")" /dev/null',
  "-",
];

test.each([
  ["text on a terminal", onTerminal, /^\d\d:\d\d:\d\dZ stopping \(reason: SHUTDOWN\)/m, false],
  ["JSON in a pipe", [], /"reason":"SHUTDOWN","msg":"stopping"/, true],
])("log: the lines are %s", async (_, prefix, line, isJson) => {
  const server = new Server({ prefix });
  onTestFinished(() => server.kill());
  await server.startImpaired();
  await expect((await server.client()).call("SHUTDOWN")).rejects.toThrow();
  const ended = await server.process?.exit();
  expect(ended?.output).toMatch(line);
  expect(ended?.output.includes('{"level"')).toBe(isJson);
});
