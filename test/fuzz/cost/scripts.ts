/**
 * The trials for the Lua libraries: a loop calls each function with long texts and large tables.
 * The interpreter names the functions, so a new one takes part without a change here.
 * @module
 */
import { benchWith } from "./bench.ts";
import type { Line } from "./data.ts";
import type { Trial } from "./trial.ts";

const budget = 4_000_000;
/** A script that has used much memory pays for a new interpreter after its end. */
const unitsMax = budget + 1_000_000;

const listing = `local names = {}
for name, value in pairs(_G) do
  if type(value) == 'function' then names[#names + 1] = name end
  if type(value) == 'table' and name ~= '_G' then
    for inner, member in pairs(value) do
      if type(member) == 'function' then names[#names + 1] = name .. '.' .. inner end
    end
  end
end
table.sort(names)
return names`;

const helpers = `local function long(text) return text:rep(1000):rep(1000 / #text) end
local function many(value) local all = {} for n = 1, 2000 do all[n] = value end return all end`;

const argumentLists = [
  "long('1')",
  "long(' ')",
  "long('1'), 1",
  "1, long('1')",
  "long('1'), long('1')",
  "long('1'), ('1'):rep(2000) .. '2'",
  "long('1'), ('1'):rep(2000) .. '2', 1, true",
  "('1'):rep(2000), '1', long('%0')",
  "'', 1e9",
  "many(long('1'))",
  "many(''), ''",
  "many(1), long('1')",
  "many(1), 1, 1",
];

function trialOf(name: string, line: Line): Trial {
  return { name, unitsMax, run: (units = budget) => benchWith("none", () => []).run(line, units) };
}

/** A library has a long name and many functions. */
function libraryTrial(): Trial {
  const register = "for n = 1, 3000 do redis.register_function('f' .. n, function() end) end";
  const source = `#!lua name=${"n".repeat(9000)}\n${register}`;
  return trialOf("a library with a long name", ["function|load", "replace", source]);
}

export function* luaTrials(): Generator<Trial> {
  const names = benchWith("none", () => []).ask(["eval", listing, "0"]) as Buffer[];
  for (const name of names)
    for (const list of argumentLists) {
      const loop = `local args = {${list}} for n = 1, 2000 do pcall(${name}, unpack(args)) end`;
      yield trialOf(`${name}(${list}) in a loop`, ["eval", `${helpers}\n${loop}`, "0"]);
    }
  yield libraryTrial();
}
