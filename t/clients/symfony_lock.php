<?php
// Symfony's locks and rate limiters, in database 4. See redis_apps.py.
require __DIR__ . '/redis_check.php';

use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\Store\RedisStore;
use Symfony\Component\RateLimiter\RateLimiterFactory;
use Symfony\Component\RateLimiter\Storage\CacheStorage;

foreach (['Cache', 'Lock', 'RateLimiter'] as $component) {
    if (!@include_once "Symfony/Component/$component/autoload.php") {
        exit(77);
    }
}

$nodes = array_map(fn ($port) => RedisAdapter::createConnection("redis://127.0.0.1:$port/4"), $ports);
$locks = array_map(fn ($node) => new LockFactory(new RedisStore($node)), $nodes);

foreach (array_slice($keys, 0, 10) as $key) {
    [$mine, $yours] = array_map(fn ($factory) => $factory->createLock($key, 600), $locks);
    same([$mine->acquire(), $yours->acquire(), $yours->acquireRead()], [true, false, false], 'a write lock');
    $mine->refresh();
    same([$mine->isAcquired(), $yours->isAcquired()], [true, false], 'the holder');
    $mine->release();
    same([$mine->acquireRead(), $yours->acquireRead(), $mine->acquire()], [true, true, false], 'read locks');
    $yours->release();
    same($mine->acquire(), true, 'a promoted lock');
    $mine->release();
    same($nodes[1]->exists($key), 0, 'a released lock');
}

$policies = [
    'fixed_window' => ['interval' => '1 hour'],
    'sliding_window' => ['interval' => '1 hour'],
    'token_bucket' => ['rate' => ['interval' => '1 hour']],
];
foreach ($policies as $policy => $options) {
    for ($i = 0; $i < 14; $i++) {
        $storage = new CacheStorage(new RedisAdapter($nodes[$i % 2]));
        $config = ['id' => $policy, 'policy' => $policy, 'limit' => 10] + $options;
        $limiter = (new RateLimiterFactory($config, $storage, $locks[$i % 2]))->create('alice');
        same($limiter->consume()->isAccepted(), $i < 10, "$policy, request $i");
    }
}
