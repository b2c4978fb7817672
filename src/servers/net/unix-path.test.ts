// Goal: a socket appears under its name only once it is private, and a failure is reported.
import fs from "node:fs";
import { expect, test } from "vitest";
import { checkSystemCalls, intercept, testDirectory } from "../../platform/testing/system-calls.ts";
import { UnixPath } from "./unix-path.ts";

/** `settle` treats a regular file like a socket. */
function prepared(folder: string): UnixPath {
  const socket = new UnixPath(`${folder}/socket`);
  fs.writeFileSync(socket.made, "");
  fs.chmodSync(socket.made, 0o777);
  return socket;
}

test("Unix socket: it is private before it gets its name", () => {
  const socket = prepared(testDirectory());
  const modes: number[] = [];
  using _ = intercept(fs, "renameSync", (real, args) => {
    real(...args);
    modes.push(fs.statSync(socket.path).mode & 0o777);
  });
  socket.settle();
  expect(modes).toEqual([0o600]);
});

test("Unix socket: a failed rename is reported", () =>
  checkSystemCalls(async (root) => () => prepared(root).settle(), ["rename to socket"]));
