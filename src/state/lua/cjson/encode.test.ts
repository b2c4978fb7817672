// Goal: the text, the errors and the fuel of `cjson.encode` never change.
import { expect, test } from "vitest";
import { type Choices, digestOf } from "../../../platform/testing/digest.ts";
import { Runner } from "../testing/runner.ts";

const runner = new Runner();

test.each([
  ["encode_number_precision(3)", "{999, 1234, 1.125, 1.234e-5}", "[999,1230,1.13,1.23e-05]"],
  ["encode_invalid_numbers('null')", "{[1/0] = 0/0}", '{"null":null}'],
  ["encode_invalid_numbers(false)", "{[1/0] = 1}", "number: must not be NaN or Inf"],
  ["encode_sparse_array(false, 2, 3)", "{[3] = 1}", "[null,null,1]"],
  ["encode_sparse_array(false, 2, 3)", "{[4] = 1}", "table: excessively sparse array"],
  ["encode_sparse_array(false, 0, 3)", "{[4] = 1}", "[null,null,null,1]"],
  ["encode_max_depth(2)", "{{}, {{}}}", "excessive nesting (3)"],
  ["new()", "setmetatable({a = 1}, {__is_cjson_array = 0})", "[]"],
  ["new()", "{[cjson.null] = 1}", "userdata: table key must be a number or string"],
])("cjson: after %s, %s gives %s", (setting, value, text) => {
  expect(runner.run(`cjson.${setting} return cjson.encode(${value})`)).toContain(text);
});

const scalars = `1 2 3 12 -7 1.5 1/3 1e14+5 -1/(1/0) 1/0 true false cjson.null 'a' ''
  '/\\0\\n\\127\\200' ('\\t.'):rep(2100)`.split(/\s+/);

/** A Lua expression. */
function expression(choose: Choices, depth: number): string {
  const { below, oneOf } = choose;
  if (below(4) < depth) return below(30) === 0 ? "type" : oneOf(scalars);
  const hasKeys = below(2) === 0;
  const fields = Array.from(
    { length: below(4) },
    () => (hasKeys ? `[${oneOf(scalars)}] = ` : "") + expression(choose, depth + 1),
  );
  const metatable = oneOf(["nil", "nil", "{}", "{__is_cjson_array = true}"]);
  return `setmetatable({${fields.join(", ")}}, ${metatable})`;
}

test("cjson: results and fuel are frozen, also before an error", () => {
  const digest = digestOf(300, (choose) => {
    const { oneOf } = choose;
    // The clock shows the fuel that has been used.
    return runner.run(`
      cjson.encode_number_precision(${oneOf([14, 14, 2])})
      cjson.encode_invalid_numbers(${oneOf(["true", "false", "'null'"])})
      cjson.encode_sparse_array(${oneOf([true, false])}, 2, ${oneOf([1, 10])})
      cjson.encode_max_depth(${oneOf([2, 9, 9])})
      local value, start = ${expression(choose, 0)}, os.clock()
      local _, text = pcall(cjson.encode, value)
      return text .. ' ' .. (os.clock() - start)`);
  });
  expect(digest).toBe("3d1dee8bfaaf8761");
});
