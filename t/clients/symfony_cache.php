<?php
// Symfony's RedisAdapter, alone and with tags, in database 4. See redis_clients.py.
require __DIR__ . '/redis_check.php';

use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\Cache\Adapter\TagAwareAdapter;

if (!@include 'Symfony/Component/Cache/autoload.php') {
    exit(77);
}

// The adapter turns every error into a miss, and only logs it.
class Strict extends Psr\Log\AbstractLogger
{
    public function log($level, $message, array $context = []): void
    {
        same($level, 'info', $message . ' ' . ($context['exception'] ?? ''));
    }
}

function pool(int $port, string $namespace): RedisAdapter
{
    $pool = new RedisAdapter(RedisAdapter::createConnection("redis://127.0.0.1:$port/4"), $namespace, 600);
    $pool->setLogger(new Strict());
    return $pool;
}

function hits($pool, array $keys): array
{
    $items = array_filter(iterator_to_array($pool->getItems($keys)), fn ($item) => $item->isHit());
    return array_map(fn ($item) => $item->get(), $items);
}

[$one, $other, $apart] = [pool($ports[0], 'app'), pool($ports[1], 'app'), pool($ports[1], 'apart')];
foreach ($one->getItems($keys) as $key => $item) {
    $one->saveDeferred($item->set([$key]));
}
same($one->commit(), true, 'commit');
same(hits($other, [...$keys, 'none']), array_combine($keys, array_map(fn ($key) => [$key], $keys)), 'getItems');
same($one->get('page', fn () => 'first', 0), 'first', 'a computed value');
same($other->get('page', fn () => 'second', 0), 'first', 'a cached value');
same($one->deleteItems(array_slice($keys, 1)), true, 'deleteItems');
same(array_keys(hits($other, $keys)), [$keys[0]], 'the rest');

same($apart->save($apart->getItem('page')->set('kept')), true, 'save');
same($one->clear(), true, 'clear');
same(hits($other, [...$keys, 'page']), [], 'a cleared namespace');
same(hits($apart, ['page']), ['page' => 'kept'], 'another namespace');

[$one, $other] = [new TagAwareAdapter($one, null, 0), new TagAwareAdapter($other, null, 0)];
$one->save($one->getItem('shoe')->set(1)->tag('products'));
$one->save($one->getItem('alice')->set(2)->tag('users'));
same(hits($other, ['shoe', 'alice']), ['shoe' => 1, 'alice' => 2], 'items with tags');
same($one->invalidateTags(['products']), true, 'invalidateTags');
same(hits($other, ['shoe', 'alice']), ['alice' => 2], 'items after an invalidation');
