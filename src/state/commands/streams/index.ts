/**
 * All stream commands, for the command table.
 * @module
 */

import type { CommandSpec } from "../command.ts";
import { xack } from "./xack.ts";
import { xackdel } from "./xackdel.ts";
import { xadd } from "./xadd.ts";
import { xautoclaim } from "./xautoclaim.ts";
import { xcfgset } from "./xcfgset.ts";
import { xclaim } from "./xclaim.ts";
import { xdel } from "./xdel.ts";
import { xdelex } from "./xdelex.ts";
import { xgroup } from "./xgroup.ts";
import { xidmprecord } from "./xidmprecord.ts";
import { xinfo } from "./xinfo.ts";
import { xlen } from "./xlen.ts";
import { xnack } from "./xnack.ts";
import { xpending } from "./xpending.ts";
import { xrange } from "./xrange.ts";
import { xread } from "./xread.ts";
import { xreadgroup } from "./xreadgroup.ts";
import { xrevrange } from "./xrevrange.ts";
import { xsetid } from "./xsetid.ts";
import { xtrim } from "./xtrim.ts";

export const streamCommands: readonly CommandSpec[] = [
  xadd,
  xdel,
  xdelex,
  xtrim,
  xsetid,
  xcfgset,
  xidmprecord,
  xlen,
  xrange,
  xrevrange,
  xread,
  xgroup,
  xreadgroup,
  xack,
  xackdel,
  xnack,
  xclaim,
  xautoclaim,
  xpending,
  xinfo,
];
