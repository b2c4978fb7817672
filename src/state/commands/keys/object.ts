/**
 * OBJECT ENCODING | REFCOUNT | IDLETIME | FREQ key, OBJECT HELP
 *
 * The container of these subcommands, each of which has its own file.
 * https://redis.io/docs/latest/commands/object/
 * @module
 */
import type { CommandSpec } from "../command.ts";
import { defineContainer } from "../container.ts";
import { encoding } from "./object/encoding.ts";
import { freq } from "./object/freq.ts";
import { idletime } from "./object/idletime.ts";
import { refcount } from "./object/refcount.ts";

export const object: CommandSpec = {
  ...defineContainer(
    {
      name: "object",
      group: "generic",
      since: "2.2.3",
      helpSince: "6.2.0",
      summary: "Shows how a key is stored and used",
    },
    [encoding, freq, idletime, refcount],
  ),
  touches: false,
};
