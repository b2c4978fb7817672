/**
 * Scripts and functions for the stored log. They use every library of Lua.
 * @module
 */
import { readFileSync } from "node:fs";
import type { Choices } from "../../differential/random.ts";
import { Commands } from "../../fuzz/generate/commands.ts";
import { Scripts } from "../../fuzz/generate/lua.ts";
import type { Client } from "../../support/resp.ts";
import { fits, lines, sendLogged } from "./session.ts";

const examples = new URL("../../../src/state/lua/testdata/replies.json", import.meta.url);

/** Decodes every prefix of some encoded values. */
const decoders = `local out = {}
local function try(...) out[#out + 1] = cmsgpack.pack(pcall(...)) end
local value = {0, -1, 200, -200, 7e4, -7e4, 2^40, -2^40, 0.5, 0.1, true, ('x'):rep(40), {a = {}}}
for decode, text in pairs{
  [cjson.decode] = '{"a": [1, -2.5e3, null, true, false], "\\\\u00e9\\\\ud83d\\\\ude00\\\\n": {}}',
  [cmsgpack.unpack] = cmsgpack.pack(value, value),
  [cmsgpack.unpack_one] = cmsgpack.pack(value),
} do for n = 0, #text do try(decode, text:sub(1, n)) end end
for format in ('b B >h <H i3 >I8 l L T f >d s c2 !4bi bxb Bc0 i33 ?'):gmatch('%S+') do
  try(struct.size, format)
  for _, n in ipairs{2, -300, 2^40, 0.5} do
    try(function() return struct.unpack(format, struct.pack(format, n, 77)) end)
  end
end
return out`;

export async function useScripts(client: Client, c: Choices): Promise<void> {
  await client.call("EVAL", decoders, 0);
  for (const [script] of JSON.parse(readFileSync(examples, "utf8")) as string[][])
    await client.send("EVAL", script, 1, "k", "a");
  const scripts = new Scripts(c, new Commands(c, false));
  for (const words of c.list(250, () => scripts.next()).flat())
    if (fits(words, 600)) await client.send(...words);

  const library = "#!lua name=kept\nredis.register_function('kept', function() return 1 end)";
  await client.call("FUNCTION", "LOAD", library);
  const payload = String(await client.call("FUNCTION", "DUMP"));
  for (const policy of ["APPEND", "REPLACE", "FLUSH"])
    await client.send("FUNCTION", "RESTORE", payload, policy);
  await client.send("FUNCTION", "RESTORE", payload.slice(1));
  await client.call("FCALL", "kept", 0);

  const calls = lines(`GET own; GET other; MGET own other; DEL own; PUBLISH news m; PUBLISH no m
    SPUBLISH news m; SORT own BY w*; COPY own own2 DB 1; PUBSUB NUMSUB news
    TIME; ECHO e; WAIT 0 0`);
  await sendLogged(client, calls);
  await client.call(..."ACL SETUSER limited on nopass ~own* &news +@all -del".split(" "));
  await client.call("AUTH", "limited", "any");
  await sendLogged(client, calls);
  await client.call("AUTH", "default", "any");
}
