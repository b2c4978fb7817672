/**
 * OBJECT ENCODING | REFCOUNT | IDLETIME | FREQ key, OBJECT HELP
 *
 * The container of these subcommands, each of which has its own file.
 * https://redis.io/docs/latest/commands/object/
 * @module
 */
import type { CommandSpec } from "../command.ts";
import { defineContainer, defineHelp } from "../container.ts";
import { encoding } from "./object/encoding.ts";
import { freq } from "./object/freq.ts";
import { idletime } from "./object/idletime.ts";
import { refcount } from "./object/refcount.ts";

const container = { name: "object", group: "generic", since: "2.2.3" };

const help = defineHelp({ ...container, since: "6.2.0" }, [
  "ENCODING <key>",
  "    Return the kind of internal representation used in order to store the value",
  "    associated with a <key>.",
  "FREQ <key>",
  "    Return the access frequency index of the <key>. The returned integer is",
  "    proportional to the logarithm of the recent access frequency of the key.",
  "IDLETIME <key>",
  "    Return the idle time of the <key>, that is the approximated number of",
  "    seconds elapsed since the last access to the key.",
  "REFCOUNT <key>",
  "    Return the number of references of the value associated with the specified",
  "    <key>.",
]);

const summary = "A container for object introspection commands";

export const object: CommandSpec = {
  ...defineContainer(container, summary, [encoding, freq, help, idletime, refcount]),
  touches: false,
};
