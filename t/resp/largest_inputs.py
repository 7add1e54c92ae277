"""The largest legal input of each row in proto/resp/tbl, for largest.py.

HASH, SET, LIST, ZSET and STREAM are keys of those types with many elements; the stream has the group g, in which c has
all entries pending. TEXT has the largest value, and NEW does not exist. KEY and OTHERKEY are the longest keys, and
VALUE the largest value. A word with * stands for as many arguments as a command may have, and one with / for the stated number.
"""

# Commands whose work does not depend on any input.
CONSTANT = """
reset, select 0, swapdb 0 1, dbsize, randomkey, wait 1 1, waitaof 0 0 1, bgsave, lastsave, lolwut, readonly, readwrite, role, time, quit,
acl list, acl users, acl getuser x, acl setuser x, acl deluser x, acl load, acl log, acl dryrun default get x, acl save,
acl whoami, acl cat, acl genpass 4096, client caching yes, client getname, client getredir, client id, client info,
client no-evict off, client no-touch off, client reply on, client trackinginfo, client unblock 1,
asking, cluster info, cluster links, cluster myid, cluster myshardid, cluster nodes, cluster shards, cluster slots,
client capa redirect, client pause 0, client unpause, monitor, save, bgrewriteaof, command, command count,
config rewrite, shutdown abort,
config resetstat, function kill, function stats, latency doctor, latency latest, memory doctor, memory malloc-stats, memory purge,
memory stats, module list, slowlog get -1, slowlog len, slowlog reset, multi, discard, unwatch, pubsub numpat, script kill, script flush
"""

SIZED = """
auth VALUE VALUE, echo VALUE, hello 3 setname NAME, ping VALUE, cluster *members, info /1000:members,
cluster keyslot VALUE, cluster replicas VALUE, cluster slaves VALUE, cluster count-failure-reports VALUE,
client kill id 99999999 *skips, client list id /1000:numbers, client setinfo lib-name NAME, client setname NAME, client tracking on bcast /256:prefixes,
command docs /1000:members, command info /1000:gets, command getkeys del *members, command getkeysandflags del *members, command list filterby pattern GLOB,
config get /1000:members, config set *pairs, latency histogram /1000:gets, latency history KEY, latency reset *members, memory usage HASH samples 0,

bitcount TEXT, bitfield TEXT *bitsets, bitfield_ro TEXT *bitgets, bitop xor NEW /1000:texts, bitpos TEXT 0, getbit TEXT 8000000, setbit TEXT 8000000 1,
get TEXT, set OTHERKEY VALUE get, append NEW VALUE, decr KEY, decrby KEY 1, getdel TEXT, getex TEXT px 900000, getrange TEXT 1 -1, getset TEXT VALUE,
delifeq OTHERKEY VALUE, msetex 250000 /250000:newpairs ex 900,
incr KEY, incrby KEY 1, incrbyfloat NEW VALUE, mget *members, mset *pairs, psetex OTHERKEY 900000 VALUE, setex OTHERKEY 900 VALUE, setnx NEW VALUE,
setrange TEXT 1 VALUE, strlen TEXT, substr TEXT 1 -1, lcs LEFTS RIGHTS idx, msetnx /250000:newpairs,

exists *members, touch *members, keys GLOB, scan 0 match GLOB count 100000000, del *members, unlink HASH SET LIST ZSET STREAM,
dump ZSET, restore NEW 0 DUMP, expire HASH 900, expireat HASH 2000000000, expiretime HASH, persist HASH, pexpire TEXT 900000,
pexpireat TEXT 2000000000000, pexpiretime HASH, pttl HASH, ttl HASH, type HASH, object encoding HASH, object freq HASH, object idletime HASH,
object refcount HASH, copy ZSET NEW, move HASH 1, rename LIST NEW, renamenx SET NEW,
sort SET alpha store NEW, sort_ro ZSET by w* limit 0 10 get h*->f,

hexists HASH VALUE, hget HASH VALUE, hgetall HASH, hincrby HASH VALUE 1, hincrbyfloat HASH KEY 1, hkeys HASH, hlen HASH, hmget HASH *members,
hmset NEW *pairs, hrandfield HASH MINUS withvalues, hscan HASH 0 match GLOB count 100000000, hset NEW *pairs, hsetnx HASH KEY HALF, hstrlen HASH VALUE,
hvals HASH, hsetex NEW ex 900 fields 250000 /250000:pairs, hgetex HASH ex 900 fields 250000 /250000:members,
hexpire HASH 900 fields 250000 /250000:members, hpexpire HASH 900000 fields 250000 /250000:members,
hexpireat HASH 2000000000 fields 250000 /250000:members, hpexpireat HASH 2000000000000 fields 250000 /250000:members,
httl HASH fields 250000 /250000:members, hpttl HASH fields 250000 /250000:members, hexpiretime HASH fields 250000 /250000:members,
hpexpiretime HASH fields 250000 /250000:members, hpersist HASH fields 250000 /250000:members, hgetdel HASH fields 250000 /250000:members,
hdel HASH *members,

lindex LIST -1, linsert LIST before missing VALUE, llen LIST, lpos LIST missing count 0, lpush NEW *members, lpushx LIST *members, lrange LIST 0 -1,
lset LIST 0 VALUE, rpush NEW *members, rpushx LIST *members, lmove LIST NEW left left, rpoplpush LIST NEW, blmove LIST NEW left left 1,
brpoplpush LIST NEW 1, blpop /9999:members LIST 1, brpop /9999:members LIST 1, lrem LIST 0 m7, ltrim LIST 0 0, lpop LIST MANY, rpop LIST MANY,
lmpop 10000 /9999:members LIST left count MANY, blmpop 1 10000 /9999:members LIST left count MANY,

sadd NEW *members, scard SET, sismember SET VALUE, smembers SET, smismember SET *members, srandmember SET MINUS, sscan SET 0 match GLOB count 100000000,
smove SET NEW m1, sdiff SET NEW, sdiffstore NEW SET NONE, sinter SET SET, sintercard 2 SET SET, sinterstore NEW SET SET, sunion SET /9999:members,
sunionstore NEW SET SET, spop SET MANY, srem SET *members,

zadd NEW *scores, zcard ZSET, zcount ZSET -inf +inf, zincrby ZSET 1 HALF, zlexcount ZSET - +, zmscore ZSET *members, zrandmember ZSET MINUS,
zrange ZSET 0 -1 withscores, zrangebylex ZSET - +, zrangebyscore ZSET -inf +inf, zrank ZSET VALUE, zrevrange ZSET 0 -1, zrevrangebylex ZSET + -,
zrevrangebyscore ZSET +inf -inf, zrevrank ZSET VALUE, zscan ZSET 0 match GLOB count 100000000, zscore ZSET VALUE, zdiff 2 ZSET SET,
zdiffstore NEW 2 ZSET NONE, zinter 2 ZSET SET, zintercard 2 ZSET SET, zinterstore NEW 2 ZSET SET, zunion 2 ZSET SET, zunionstore NEW 2 ZSET SET,
zrangestore NEW ZSET 0 -1, zpopmax ZSET MANY, zpopmin ZSET MANY, zrem ZSET *members, zremrangebylex ZSET - +, zremrangebyrank ZSET 0 -1,
zremrangebyscore ZSET -inf +inf, zmpop 10000 /9999:members ZSET min count MANY, bzmpop 1 10000 /9999:members ZSET min count MANY,
bzpopmax /9999:members ZSET 1, bzpopmin /9999:members ZSET 1,

pfadd NEW *members, pfcount /250000:members, pfmerge NEW /9999:members,
geoadd NEW *places, geodist ZSET VALUE VALUE, geohash ZSET *members, geopos ZSET *members, georadius ZSET 0 0 inf km storedist NEW,
georadius_ro ZSET 0 0 inf km withcoord withdist desc, georadiusbymember ZSET m1 inf km store NEW, georadiusbymember_ro ZSET m1 inf km count 1000,
geosearch ZSET bybox inf inf km *origins, geosearchstore NEW ZSET frommember m1 bybox inf inf km asc,

xadd NEW * /40000:pairs, xinfo consumers STREAM g, xinfo groups STREAM, xinfo stream STREAM full count 0, xlen STREAM, xpending STREAM g - + MANY,
xrange STREAM - +, xrevrange STREAM + -, xread streams STREAM 0, xreadgroup group g c streams STREAM 0, xautoclaim STREAM g d 0 0 count MANY,
xclaim STREAM g c 0 *ids, xgroup create STREAM KEY 0, xgroup createconsumer STREAM g KEY, xgroup setid STREAM g $, xsetid STREAM 99999999-0,
xgroup delconsumer STREAM g c, xgroup destroy STREAM g, xack STREAM g *ids, xdel STREAM *ids, xtrim STREAM maxlen 0,

subscribe /100000:members, ssubscribe /100000:members, psubscribe /10000:members, unsubscribe *members, sunsubscribe *members, punsubscribe *members,
publish KEY MESSAGE, spublish KEY MESSAGE, pubsub channels GLOB, pubsub shardchannels GLOB, pubsub numsub *members, pubsub shardnumsub *members,

eval JOIN 0, eval_ro ENCODE 0, script load LONGEST, evalsha SHA 250000 /250000:members, evalsha_ro SHA 0 *members, script exists *members,
function load LIBRARY, function list withcode, function dump, fcall f 250000 /250000:members, fcall_ro f 0 *members, function restore FUNCTIONS replace,
function delete large, function flush, script show SHA,
watch /100000:members, exec, flush_prefix m, flushdb, flushall
"""

INPUTS = [text.split() for text in (CONSTANT + "," + SIZED).split(",")]

# The word of each plural, by its number.
PLURALS = {
    "members": lambda n: [b"m%d" % n],
    "numbers": lambda n: [n + 1],
    "ids": lambda n: [b"%d-0" % (n + 1)],
    "gets": lambda n: [b"get"],
    "texts": lambda n: [b"TEXT"],
    "skips": lambda n: [b"skipme", b"yes"],
    "prefixes": lambda n: [b"prefix", b"p%03d" % n],
    "pairs": lambda n: [b"m%d" % n, n],
    "newpairs": lambda n: [b"n%d" % n, n],
    "scores": lambda n: [n * 7919 % 1000003, b"m%d" % n],
    "places": lambda n: [n * 7919 % 36000 / 100 - 180, n % 17000 / 100 - 85, b"m%d" % n],
    "origins": lambda n: [b"frommember", b"m%d" % (n % 1000)],
    "bitsets": lambda n: [b"set", b"u8", n * 7919 % 8000000, 255],
    "bitgets": lambda n: [b"get", b"u8", n * 7919 % 8000000],
}
