/**
 * Random commands on the connection and the server. These are excluded because they close or block
 * the connection, stop the server, or change the number of replies: CLIENT KILL, PAUSE and REPLY,
 * QUIT, MONITOR, SYNC, PSYNC, REPLCONF, SHUTDOWN, FAILOVER and REPLICAOF with a host. MIGRATE has a
 * test of its own. Redis drops the error for a wrong password inside a pipeline.
 * @module
 */
import type { Maker } from "../generator.ts";
import type { Words } from "./words.ts";

type Command = readonly Buffer[];

const lines = (text: string): string[][] => text.split(/[|\n]/).map((line) => line.split(" "));

const calls = lines(`ping|ping x|echo x|echo|time|lastsave|role|wait 0 0|wait x 0|wait 0 -1|command
command count|command help|command list|command list filterby pattern x*|command foo
command list filterby aclcat geo|command list filterby module x|command list filterby x y
command info get|command info foo hset|command docs get|command docs foo|command getkeys
acl whoami|acl cat|acl cat geo|acl cat foo|acl users|acl list|acl getuser ann|acl getuser nobody
acl help|acl genpass|acl genpass 5|acl genpass -1|acl log|acl log reset|acl log x|acl deluser none
acl setuser ann foo|acl foo|auth x|auth ann|auth ann wrong x|auth default x
client id|client getname|client setname me|client setname|client info|client list|client foo
client help|client getredir|client trackinginfo|client no-evict on|client no-evict x
client unpause|client caching yes|client tracking off|client tracking x|client unblock 0
client unblock x|client kill|client pause x|client reply x|client list id x|client list type x
config get maxmemory|config get hash-max-*|config get foo|config help|config resetstat
config rewrite|config set foo 1|config set maxmemory x|config set unixsocket x|config foo
cluster info|cluster slots|cluster nodes|cluster help|cluster keyslot a|asking|readwrite x
latency latest|latency help|latency doctor|latency histogram get|latency history command
latency reset|latency graph x|latency foo|slowlog get|slowlog get -2|slowlog len|slowlog reset
slowlog help|slowlog foo|memory help|memory doctor|memory purge|memory stats|memory malloc-stats
memory foo|module list|module help|module load x|module unload x|module loadex x|module foo
pubsub channels|pubsub channels x*|pubsub numpat|pubsub numsub a b|pubsub shardchannels
pubsub shardnumsub a|pubsub help|pubsub foo|publish c x|spublish c x|publish c|info|info server
info foo bar|info commandstats|lolwut version 5 1 1 1|lolwut version 6 2 2|lolwut x|hello 4
hello x|hello 3 auth x|hello 2 setname|save x|bgsave x|bgrewriteaof x
object help|object foo|object encoding|xinfo help|xgroup help|xinfo foo|xgroup foo|unwatch
debug foo|debug|debug help|replicaof no one|slaveof no one|replicaof x|failover x|shutdown x
reset x|quit|subscribe|psubscribe|unsubscribe x|punsubscribe x|ssubscribe|sunsubscribe x
migrate|migrate 127.0.0.1 1 none 0 10|migrate 127.0.0.1 1 a 0 x|migrate h 1 a b 10 keys a
client setname a\x01b|waitaof 0 x 0|waitaof 2 0 0|client no-touch x|client kill maxage 0
discard|exec|pfselftest x|psync|sync x|monitor x|select 0|select x|select
script help|script kill|script foo|script flush x|script exists
function help|function kill|function foo|function restore x|function restore x replace
function list x|function list withcode|function load x|function delete none|function flush x
cluster info x|cluster myid|cluster shards|cluster links|cluster meet a b|cluster failover
cluster countkeysinslot 1|cluster getkeysinslot 1 1|cluster addslots 1|cluster addslotsrange 1 2
cluster delslots 1|cluster delslotsrange 1 2|cluster bumpepoch|cluster count-failure-reports x
cluster flushslots|cluster forget x|cluster replicas x|cluster replicate x|cluster reset
cluster saveconfig|cluster set-config-epoch 1|cluster setslot 1 stable|cluster slaves x
restore-asking|restore-asking a x y`)
  // QUIT without arguments ends the connection.
  .filter(([name]) => name !== "quit");

/** @param inner - Generates a command as an argument of COMMAND GETKEYS and ACL DRYRUN. */
export function serverCommands(inner: (w: Words) => Command): readonly Maker[] {
  return [
    (w) => w.choices.of(calls),
    (w) => w.choices.of(calls),
    (w) => ["command", w.choices.of(["getkeys", "getkeysandflags"]), ...inner(w)],
    (w) => ["acl", "dryrun", w.choices.of(["ann", "ann", "default"]), ...inner(w)],
    (w) => ["memory", "usage", w.key(), ...w.options(5, () => ["samples", w.integer()])],
    (w) => ["cluster", "keyslot", w.key()],
  ];
}
