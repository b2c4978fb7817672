/**
 * All geo commands, for the command table.
 * @module
 */
import type { CommandSpec } from "../command.ts";
import { geoadd } from "./geoadd.ts";
import { geodist } from "./geodist.ts";
import { geohash } from "./geohash.ts";
import { geopos } from "./geopos.ts";
import { georadius } from "./georadius.ts";
import { georadiusRo } from "./georadius_ro.ts";
import { georadiusbymember } from "./georadiusbymember.ts";
import { georadiusbymemberRo } from "./georadiusbymember_ro.ts";
import { geosearch } from "./geosearch.ts";
import { geosearchstore } from "./geosearchstore.ts";

export const geoCommands: readonly CommandSpec[] = [
  geoadd,
  geopos,
  geodist,
  geohash,
  geosearch,
  geosearchstore,
  georadius,
  georadiusRo,
  georadiusbymember,
  georadiusbymemberRo,
];
