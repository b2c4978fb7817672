// Goal: the error of a halted node names the place in the source, and contains no user data.
import { expect, test } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { haltOf, isDefect } from "./defect.ts";

const withStack = (...lines: string[]): Error => {
  const error = new RangeError("data of a client");
  error.stack = ["RangeError: data of a client", ...lines].join("\n");
  return error;
};

test("defect: reports the first stack frame of this program, without path and message", () => {
  const error = withStack(
    "    at Buffer.writeUInt32BE (node:internal/buffer:821:10)",
    "    at Object.run (file:///home/somebody/strongroom/src/commands/strings/append.ts:41:7)",
    "    at perform (file:///home/somebody/strongroom/src/commands/dispatch.ts:12:3)",
  );
  expect(haltOf(error, true)).toMatchObject({
    code: "NODE_APPLY_DEFECT",
    message: "[NODE_APPLY_DEFECT] a bug: RangeError at append.ts:41",
    cause: error,
  });
  expect(haltOf(withStack(), true).message).toMatch(/: RangeError$/);
  expect(haltOf("data of a client", false).message).toBe("[NODE_HALTED] a bug: unknown error");
});

test("defect: coded errors and system errors are not defects", () => {
  const ours = new StrongroomError("CRYPTO_TAG_MISMATCH");
  const system = Object.assign(new Error("EIO: i/o error, write"), { code: "EIO" });
  const checked = Object.assign(new RangeError("out of range"), { code: "ERR_OUT_OF_RANGE" });
  expect([ours, system, checked, new Error("x")].map(isDefect)).toEqual([false, false, true, true]);
  expect(haltOf(ours, true)).toBe(ours);
  expect(haltOf(system, true).message).toBe("[NODE_HALTED] EIO");
});
