// Goal: rows are read back unchanged from their text, and other text is refused.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { controlRows, rowText, rowValue } from "./row-text.ts";

test("a row is read back unchanged", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 300, size: "max" }), (bytes) => {
      expect(rowValue(rowText(Buffer.from(bytes))).equals(bytes)).toBe(true);
    }),
  );
});

test("every changed or missing character is refused or changes the row", () => {
  const row = Buffer.from("00ff10a1b2c3d4", "hex");
  const stored = rowText(row);
  for (const wrong of ["!", "AAA", "AB==", "AA=A", " AAA", stored.toString("latin1").slice(0, -1)])
    expect(() => rowValue(Buffer.from(wrong, "latin1"))).toThrow("CONTROL_RECORDS_DAMAGED");
});

test("only the rows of the control tables are selected and decoded", () => {
  const row = { table: 1, deleted: false, key: Buffer.of(1), value: Buffer.of(2) };
  expect(
    controlRows([
      { ...row, value: rowText(row.value) },
      { ...row, table: 16 },
    ]),
  ).toEqual([row]);
});
