// Goal: there is one way to time out, one way to back off, and one runner for background work.
// Method: search the product's code for the patterns that hand-written versions have in common.
import { expect, test } from "vitest";
import { isTestFile, sourceFiles, withoutText } from "./sources.ts";

const modules = sourceFiles("src", [".ts"]).filter(({ path }) => !isTestFile(path));

function pathsWith(pattern: RegExp, files = modules): string[] {
  return files.filter(({ text }) => pattern.test(withoutText(text))).map(({ path }) => path);
}

test("timing: timeouts use withTimeout, so Promise.race only waits for other work", () => {
  expect(pathsWith(/\bPromise\.race\b/).sort()).toEqual([
    "src/backup/write/parts.ts", // The first of several uploads.
    "src/bin/strongroom.ts", // The last output, or a stop request.
    "src/cli/client/modes.ts", // The end of the input, or of the connection.
    "src/cli/serve/serve.ts", // The work, or a stop request.
    "src/node/open.ts", // The node joins its group, or has to wait.
  ]);
});

test("timing: delays that grow use exponentialBackoff", () => {
  const grown = /\b([\w.]*(?:ms|Ms|wait|pause|delay)) = Math\.min\([^;]*(?:\* \1\b|\b\1 \*)/;
  expect(pathsWith(grown)).toEqual([]);
  expect(pathsWith(/\w+(?:Ms|MsMin|\.first) \* [\d.]+ \*\* /)).toEqual([
    "src/replica/shared/command-blocks.ts", // A replicated penalty, not a delay of this node.
  ]);
});

test("timing: background work of a replica runs as a job, without a timer of its own", () => {
  const folders = /^src\/(replica|key-management|cluster|backup|redis-replicas)\//;
  const above = modules.filter(({ path }) => folders.test(path));
  // These two must also work while the main thread is blocked.
  expect(pathsWith(/\bsetInterval\(/, above).sort()).toEqual([
    "src/cluster/busy/busy-worker.ts",
    "src/cluster/busy/signer.ts",
  ]);
});
