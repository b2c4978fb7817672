// Goal: the process list shows the program, its command and its place, and no other argument.
// Method: a table of command lines.
import { expect, test } from "vitest";
import { titleOf } from "./process-title.ts";

test.each([
  ["serve --requirepass secret --data-dir /a --kek file:secret", "serve --data-dir /a"],
  ["serve --requirepass=secret --config=/a.conf --port 1", "serve --config=/a.conf"],
  ["serve --machine-node --data-dir /a", "serve --machine-node --data-dir /a"],
  ["cluster join secret --etcd-password secret", "cluster join"],
  ["cli auth secret", "cli"],
  ["import redis://:secret@host", "import"],
  ["erase --prefix secret", "erase"],
  ["--requirepass=secret", ""],
])("title: %s", (line, shown) => {
  expect(titleOf(["/program.js", ...line.split(" ")])).toBe(
    `strongroom /program.js ${shown}`.trim(),
  );
});
