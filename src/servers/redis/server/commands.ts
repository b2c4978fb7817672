/**
 * The table of all connection and server commands.
 * @module
 */
import { acl } from "../commands/acl.ts";
import { auth } from "../commands/auth.ts";
import { bgrewriteaof } from "../commands/bgrewriteaof.ts";
import { bgsave } from "../commands/bgsave.ts";
import { client } from "../commands/client.ts";
import { asking, cluster } from "../commands/cluster.ts";
import { command } from "../commands/command.ts";
import { config } from "../commands/config.ts";
import { debug } from "../commands/debug.ts";
import { discard } from "../commands/discard.ts";
import { echo } from "../commands/echo.ts";
import { exec } from "../commands/exec.ts";
import { failover } from "../commands/failover.ts";
import { hello } from "../commands/hello.ts";
import { info } from "../commands/info.ts";
import { lastsave } from "../commands/lastsave.ts";
import { latency } from "../commands/latency.ts";
import { lolwut } from "../commands/lolwut.ts";
import { memory } from "../commands/memory.ts";
import { migrate } from "../commands/migrate.ts";
import { module } from "../commands/module.ts";
import { monitor } from "../commands/monitor.ts";
import { multi } from "../commands/multi.ts";
import { ping } from "../commands/ping.ts";
import { publish, spublish } from "../commands/publish.ts";
import { pubsub } from "../commands/pubsub.ts";
import { quit } from "../commands/quit.ts";
import { readonly } from "../commands/readonly.ts";
import { readwrite } from "../commands/readwrite.ts";
import { replicaof, slaveof } from "../commands/replicaof.ts";
import { reset } from "../commands/reset.ts";
import { role } from "../commands/role.ts";
import { save } from "../commands/save.ts";
import { select } from "../commands/select.ts";
import { shutdown } from "../commands/shutdown.ts";
import { slowlog } from "../commands/slowlog.ts";
import { subscribing } from "../commands/subscribe.ts";
import { psync, replconf, sync } from "../commands/sync.ts";
import { time } from "../commands/time.ts";
import { unwatch } from "../commands/unwatch.ts";
import { wait } from "../commands/wait.ts";
import { watch } from "../commands/watch.ts";
import type { ServerCommand } from "../context.ts";

export const serverCommands: readonly ServerCommand[] = [
  acl,
  asking,
  auth,
  bgrewriteaof,
  bgsave,
  client,
  cluster,
  command,
  config,
  debug,
  discard,
  echo,
  exec,
  failover,
  hello,
  info,
  lastsave,
  latency,
  lolwut,
  memory,
  migrate,
  module,
  monitor,
  multi,
  ping,
  psync,
  publish,
  pubsub,
  quit,
  readonly,
  readwrite,
  replconf,
  replicaof,
  reset,
  role,
  save,
  select,
  shutdown,
  slaveof,
  slowlog,
  ...subscribing,
  spublish,
  sync,
  time,
  unwatch,
  wait,
  watch,
];
