<?php
// phpredis as a Cluster or Sentinel client. See smart_scenario.py.

$is_cluster = $argv[1] === 'cluster';
$ports = array_slice($argv, 2);
$login = getenv('APP_PASSWORD') ? ['app', getenv('APP_PASSWORD')] : null;

function new_cluster_client(array $ports, ?array $login): RedisCluster
{
    $seeds = array_map(fn ($port) => "127.0.0.1:$port", $ports);
    return $login ? new RedisCluster(null, $seeds, 0, 0, false, $login, ['verify_peer' => true]) : new RedisCluster(null, $seeds);
}

function new_sentinel(string $host, int $port, ?array $login): RedisSentinel
{
    if (version_compare(phpversion('redis'), '6', '<')) {
        return new RedisSentinel($host, $port, 0, null, 0, 0, ...($login ? [$login] : []));
    }
    return new RedisSentinel(['host' => $host, 'port' => $port] + ($login ? ['auth' => $login] : []));
}

// phpredis leaves it to the application to ask the sentinels, at the start and after an error.
function new_master_client(array $ports, ?array $login): Redis
{
    $scheme = $login ? 'tls://' : '';
    foreach ($ports as $port) {
        try {
            $sentinel = new_sentinel("{$scheme}127.0.0.1", (int)$port, $login);
            $master = $sentinel->getMasterAddrByName('mymaster');
        } catch (RedisException) {
            continue;
        }
        if ($master) {
            $client = new Redis();
            $client->connect($scheme . $master[0], (int)$master[1], 0, null, 0, 0, $login ? ['auth' => $login] : []);
            return $client;
        }
    }
    throw new RedisException('no sentinel knows the master');
}

function scan_all(Redis|RedisCluster $client, string $pattern): array
{
    $keys = [];
    foreach ($client instanceof RedisCluster ? $client->_masters() : [null] as $node) {
        $cursor = null;
        do {
            $found = $node ? $client->scan($cursor, $node, $pattern, 100) : $client->scan($cursor, $pattern, 100);
            array_push($keys, ...($found ?: []));
        } while ($cursor);
    }
    return $keys;
}

function increment_all(Redis|RedisCluster $batch, array $keys): array|false
{
    foreach ($keys as $key) {
        $batch->incr($key);
    }
    return $batch->exec();
}

// phpredis 5 cannot leave a subscription, so a child process subscribes and answers.
function receive(callable $new_client, string $channel): void
{
    if (pcntl_fork() === 0) {
        $new_client()->subscribe([$channel], fn ($client, $channel, $message) => pcntl_exec('/bin/echo', ['ok', $message]));
        exit(1);
    }
    pcntl_wait($status);
}

$new_client = fn () => $is_cluster ? new_cluster_client($ports, $login) : new_master_client($ports, $login);
$client = null;
while ($line = fgets(STDIN)) {
    $words = explode(' ', trim($line));
    $name = array_shift($words);
    if ($name === 'receive') {
        receive($new_client, ...$words);
        continue;
    }
    try {
        $client ??= $new_client();
        $result = match ($name) {
            'connect' => (bool)($client = $new_client()),
            'set' => $client->set(...$words),
            'get' => $client->get(...$words),
            'scan' => scan_all($client, ...$words),
            'pipeline' => increment_all($client->pipeline(), $words),
            'multi' => increment_all($client->multi(), $words),
            'script' => $client->eval("return redis.call('INCR', KEYS[1])", $words, 1),
            'publish' => $client->publish(...$words),
        };
        $error = $result === false ? $client->getLastError() : null;
        $client->clearLastError();
        echo $error ? "error $error\n" : 'ok ' . implode(' ', (array)$result) . "\n";
    } catch (RedisException | RedisClusterException $error) {
        echo 'error ', $error->getMessage(), "\n";
        // A RedisCluster may be stuck in MULTI now, and would learn a new map only slot by slot.
        $client = null;
    }
}
