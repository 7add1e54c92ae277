<?php
// Laravel's cache tags, locks and throttles, in database 5. See redis_apps.py.
require __DIR__ . '/redis_check.php';

use Illuminate\Cache\RedisStore;
use Illuminate\Cache\Repository;
use Illuminate\Redis\Connections\PhpRedisConnection;
use Illuminate\Redis\RedisManager;

foreach (['Cache', 'Redis'] as $component) {
    if (!@include_once "Illuminate/$component/autoload.php") {
        exit(77);
    }
}

// Laravel 10 begins a scan with the cursor '0', which phpredis 6.1 takes for the end: it sends no ZSCAN to any server.
class ScanningConnection extends PhpRedisConnection
{
    public function zscan($key, $cursor, $options = [])
    {
        return parent::zscan($key, $cursor === '0' ? null : $cursor, $options);
    }
}

class Manager extends RedisManager
{
    public function resolve($name = null)
    {
        $connection = parent::resolve($name);
        return version_compare(phpversion('redis'), '6.1', '<') ? $connection : new ScanningConnection($connection->client());
    }
}

$nodes = array_map(fn ($port) => new Manager(null, 'phpredis', [
    'default' => ['host' => '127.0.0.1', 'port' => $port, 'database' => 5],
]), $ports);
[$one, $other] = array_map(fn ($node) => new Repository(new RedisStore($node, 'app')), $nodes);

foreach ($keys as $key) {
    $one->tags(['people', 'authors'])->put($key, "author $key", 600);
    $one->tags(['people', 'artists'])->forever($key, "artist $key");
    same($other->tags(['people', 'authors'])->get($key), "author $key", 'a tagged item');
}
$other->tags('authors')->flush();
foreach ($keys as $key) {
    same($one->tags(['people', 'authors'])->get($key), null, 'an item of the flushed tag');
    same($one->tags(['people', 'artists'])->get($key), "artist $key", 'an item of another tag');
}
$one->tags('people')->flush();
same($nodes[1]->keys('*:key??'), [], 'the items of flushed tags');

same([$one->add('first', 'a', 600), $other->add('first', 'b', 600)], [true, false], 'add');
[$mine, $yours] = [$one->lock('report', 600), $other->lock('report', 600)];
same([$mine->get(), $yours->get(), $yours->release()], [true, false, false], 'a held lock');
same([$mine->release(), $yours->get()], [true, true], 'a released lock');
for ($i = 0; $i < 8; $i++) {
    $throttle = $nodes[$i % 2]->throttle('api')->allow(5)->every(600)->block(0);
    same($throttle->then(fn () => true, fn () => false), $i < 5, "throttle, request $i");
}
