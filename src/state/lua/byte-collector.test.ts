// Goal: the length at which a script is stopped does not depend on earlier scripts.
import { expect, test } from "vitest";
import { ByteCollector, collectedBytesMax } from "./byte-collector.ts";
import { ScriptStopped } from "./imports.ts";

function lengthAtStop(earlierBytes: number): number {
  const out = new ByteCollector({ collectedBytesMax, bufferBytes: 0 });
  out.need(earlierBytes);
  out.begin();
  const fill = (): never => {
    for (; ; out.at += 4096) out.need(4096);
  };
  expect(fill).toThrow(ScriptStopped);
  return out.at;
}

test("byte collector: a buffer that it has kept does not move the limit", () => {
  expect(lengthAtStop(400_000)).toBe(lengthAtStop(0));
});
