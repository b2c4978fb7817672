// Goal: the wording of a message can change without changing what the program does. Code branches
// on the `code` and the `facts` of an error, and checks return data.
// Method: search for string operations on the names under which messages travel.
import { expect, test } from "vitest";
import { isTestFile, sourceFiles, withoutComments } from "./sources.ts";

const names =
  "(?:\\w*(?:[mM]essage|[pP]roblem|Reason)|reason|detail|what|todo|remedy|failure|writesRefused|" +
  "cutOff|explain\\(\\)|String\\(\\w*(?:[eE]rror|cause)\\))";
const methods =
  "(?:includes|startsWith|endsWith|match(?:All)?|search|indexOf|split|replace(?:All)?)";
const matching = new RegExp(
  `\\b${names}\\??\\s*\\.${methods}\\(|` +
    `\\.(?:test|exec)\\((?:String\\()?(?:[\\w.?[\\]]+\\.)?${names}(?![\\w.])|` +
    '\\b(?:message|detail|problem) [!=]== "\\w+ ',
);

/** Texts that are not ours to change, or whose reader decides nothing. */
const exceptions: Readonly<Record<string, readonly string[]>> = {
  "the decoder of our errors' wire format": ["src/base/errors.ts"],
  "the details of key events are a stored format": ["src/control/events.ts"],
  "error replies are part of the Redis protocol": [
    "src/cli/client/session.ts",
    "src/import/",
    "src/replica/prepare/",
    "src/servers/redis/",
    "src/servers/sqs/failures.ts",
    "src/servers/sqs/service/operations.ts",
  ],
  "etcd, OpenSSL, the proxy library and browsers have no codes for these errors": [
    "console/api/problem.ts",
    "src/platform/net/grpc.ts",
    "src/platform/net/proxy.ts",
    "src/storage/log/etcd/client/channel.ts",
  ],
  "Google has one code for a disabled key and for other failures": ["src/crypto/kek/gcp/errors.ts"],
  "a name is not printed twice": ["src/cli/keys/status.ts", "src/servers/admin/doctor/etcds.ts"],
  "the audit record quotes the file and the offset": ["src/replica/scrubber.ts"],
};

const files = [...sourceFiles("src", [".ts"]), ...sourceFiles("console", [".ts", ".tsx"])];
const readers = files
  .filter(({ path, text }) => !isTestFile(path) && matching.test(withoutComments(text)))
  .map(({ path }) => path);
const excepted = Object.values(exceptions).flat();

test("messages: no code matches their text", () => {
  expect(readers.filter((path) => !excepted.some((one) => path.startsWith(one)))).toEqual([]);
});

test("messages: every exception is still needed", () => {
  expect(excepted.filter((one) => !readers.some((path) => path.startsWith(one)))).toEqual([]);
});

test.each([
  'reason.includes("ECONNREFUSED")',
  "/timeline (\\w+)/.exec(detail)",
  'cluster?.cutOff?.startsWith("[")',
  "pattern.test(error.message)",
  'String(error).includes("x")',
  'error.message === "no such key"',
])("messages: %s is found", (code) => {
  expect(code).toMatch(matching);
});
