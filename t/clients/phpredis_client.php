<?php
// phpredis and its session handler, in database 3. See redis_clients.py.
require __DIR__ . '/redis_check.php';

function connect(int $port): Redis
{
    $redis = new Redis();
    $redis->pconnect('127.0.0.1', $port, 60, uniqid());
    same($redis->select(3), true, 'SELECT');
    $redis->setOption(Redis::OPT_SERIALIZER, Redis::SERIALIZER_PHP);
    return $redis;
}

function open_session(int $port): void
{
    ini_set('session.save_path', "tcp://127.0.0.1:$port?database=3");
    session_id('visitor1');
    same(session_start(), true, 'session_start');
}

[$one, $other] = array_map('connect', $ports);
$values = array_combine($keys, array_map(fn ($key) => ['name' => $key], $keys));
same($one->mset($values), true, 'MSET');
same($other->mget([...$keys, 'none']), [...array_values($values), false], 'MGET');
same($one->set('lock', 'me', ['nx', 'ex' => 600]), true, 'SET NX');
same($other->set('lock', 'you', ['nx']), false, 'a second SET NX');
same($one->multi()->incr('a')->incrBy('b', 5)->get($keys[0])->exec(), [1, 5, $values[$keys[0]]], 'MULTI');
same($other->pipeline()->incr('a')->decr('b')->exec(), [2, 4], 'a pipeline');

$one->watch(['a', 'b']);
$other->incr('b');
same($one->multi()->incr('a')->exec(), false, 'EXEC after a change');

$other->setOption(Redis::OPT_SCAN, Redis::SCAN_RETRY);
for ($cursor = null, $found = []; $some = $other->scan($cursor, 'key*', 7);) {
    $found = [...$found, ...$some];
}
same(sorted(array_unique($found)), $keys, 'SCAN');
same($one->unlink($keys), count($keys), 'UNLINK');

ini_set('session.save_handler', 'redis');
ini_set('session.use_cookies', '0');
open_session($ports[0]);
$_SESSION['user'] = 'alice';
session_write_close();
same($other->ttl('PHPREDIS_SESSION:visitor1') > 0, true, 'the expiry of the session');
$_SESSION = [];
open_session($ports[1]);
same($_SESSION, ['user' => 'alice'], 'the session on another node');
session_destroy();
open_session($ports[0]);
same($_SESSION, [], 'a destroyed session');
session_abort();
