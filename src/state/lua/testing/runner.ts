/**
 * Runs scripts on a real interpreter, without a server.
 * @module
 */

import { readLuaFile, sha1Hex, sha256Hex } from "../../../platform/process/lua-file.ts";
import { RespWriter } from "../../../resp/writer.ts";
import { Args } from "../../commands/args.ts";
import { LuaEngine, ScriptError } from "../engine.ts";
import { luaModule } from "../module.ts";
import type { CallArguments, ScriptHost } from "../redis-api.ts";
import type { ReplyTape } from "../reply-tape.ts";

export const testFuel = 20_000_000;

/** Answers each command with its arguments. */
const echo = ({ buffer, starts, ends, count }: CallArguments, reply: ReplyTape): number => {
  reply.array(count);
  for (let n = 0; n < count; n++) reply.bulkFrom(buffer, starts[n], ends[n]);
  return 0;
};

const module = luaModule(readLuaFile(), sha256Hex);

export class Runner {
  readonly engine = new LuaEngine(module, sha1Hex);
  call: ScriptHost["call"] = echo;

  /** The reply on the wire, in latin1. */
  run(source: string, values: readonly string[] = [], keyCount = 0, fuel = testFuel): string {
    const bytes = Buffer.from(source, "latin1");
    const writer = new RespWriter();
    const { call } = this;
    const host: ScriptHost = {
      call: (args, reply, left) => call(args, reply, left),
      mayCall: () => true,
    };
    try {
      const script = this.engine.load(sha1Hex(bytes), bytes);
      const args = Args.of(...values);
      this.engine.run(script, { args, keyCount, fuel, seed: 1, host }, writer);
      return writer.take().toString("latin1");
    } catch (error) {
      if (!(error instanceof ScriptError)) throw error;
      return `-ERR ${error.message}\r\n`;
    }
  }
}
