/**
 * The commands that report on the server.
 * @module
 */
import type { ServerCommand } from "../../context.ts";
import { command } from "./command.ts";
import { info } from "./info.ts";
import { latency } from "./latency.ts";
import { lolwut } from "./lolwut.ts";
import { memory } from "./memory.ts";
import { monitor } from "./monitor.ts";
import { slowlog } from "./slowlog.ts";
import { time } from "./time.ts";

export const introspectionCommands: readonly ServerCommand[] = [
  command,
  info,
  latency,
  lolwut,
  memory,
  monitor,
  slowlog,
  time,
];
