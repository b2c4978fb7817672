/**
 * LOLWUT [VERSION version]. The version, without a picture.
 * @module
 */
import { redisVersion } from "../../../../resp/version.ts";
import { command } from "../define.ts";

export const lolwut = command({
  name: "lolwut",
  arity: -1,
  flags: ["readonly", "fast"],
  since: "5.0.0",
  summary: "Shows the Redis version that this server is compatible with",
  arguments: "version:integer=?",
  run: ({ reply }) => reply.verbatim("txt", `Redis ver. ${redisVersion}\n`),
});
