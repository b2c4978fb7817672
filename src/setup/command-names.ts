/**
 * The commands that `rename-command` accepts. Every process reads the settings, and importing the
 * table of commands here would make it load all of their code. A test compares the two.
 * @module
 */
const names = `
  acl append asking auth bf.add bf.card bf.debug bf.exists bf.info bf.insert bf.loadchunk bf.madd
  bf.mexists bf.reserve bf.scandump bgrewriteaof bgsave bitcount bitfield bitfield_ro bitop bitpos
  blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin client cluster command config copy
  dbsize debug decr decrby del delex delifeq digest discard dump echo eval eval_ro evalsha
  evalsha_ro exec exists expire expireat expiretime failover fcall fcall_ro flushall flushdb
  ft._list ft.aggregate ft.aliasadd ft.aliasdel ft.aliaslist ft.aliasupdate ft.alter ft.config
  ft.create ft.cursor ft.dropindex ft.explain ft.explaincli ft.hybrid ft.info ft.search ft.tagvals
  function geoadd geodist geohash geopos georadius georadius_ro georadiusbymember
  georadiusbymember_ro geosearch geosearchstore get getbit getdel getex getrange getset hdel hello
  hexists hexpire hexpireat hexpiretime hget hgetall hgetdel hgetex hincrby hincrbyfloat hkeys hlen
  hmget hmset hpersist hpexpire hpexpireat hpexpiretime hpttl hrandfield hscan hset hsetex hsetnx
  hstrlen httl hvals incr incrby incrbyfloat increx info json.arrappend json.arrindex json.arrinsert
  json.arrlen json.arrpop json.arrtrim json.clear json.debug json.del json.forget json.get
  json.merge json.mget json.mset json.numincrby json.nummultby json.numpowby json.objkeys
  json.objlen json.resp json.set json.strappend json.strlen json.toggle json.type keys lastsave
  latency lcs lindex linsert llen lmove lmpop lolwut lpop lpos lpush lpushx lrange lrem lset ltrim
  memory mget migrate module monitor move mset msetex msetnx multi object persist pexpire pexpireat
  pexpiretime pfadd pfcount pfdebug pfmerge pfselftest ping psetex psubscribe psync pttl publish
  pubsub punsubscribe quit randomkey readonly readwrite rename renamenx replconf replicaof reset
  restore restore-asking role rpop rpoplpush rpush rpushx sadd save scan scard script sdiff
  sdiffstore select sentinel set setbit setex setnx setrange shutdown sinter sintercard sinterstore
  sismember slaveof slowlog smembers smismember smove sort sort_ro spop spublish srandmember srem
  sscan ssubscribe strlen subscribe substr sunion sunionstore sunsubscribe swapdb sync time touch
  ts._append ts.add ts.alter ts.create ts.createrule ts.decrby ts.del ts.deleterule ts.get ts.incrby
  ts.info ts.madd ts.mget ts.mrange ts.mrevrange ts.queryindex ts.range ts.revrange ttl type unlink
  unsubscribe unwatch wait waitaof watch xack xackdel xadd xautoclaim xcfgset xclaim xdel xdelex
  xgroup xidmprecord xinfo xlen xnack xpending xrange xread xreadgroup xrevrange xsetid xtrim zadd
  zcard zcount zdiff zdiffstore zincrby zinter zintercard zinterstore zlexcount zmpop zmscore
  zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore zrangestore zrank zrem zremrangebylex
  zremrangebyrank zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore
  zunion zunionstore
`;

/** In lower case, without subcommands and SQS actions. */
export const redisCommandNames: ReadonlySet<string> = new Set(names.trim().split(/\s+/));
