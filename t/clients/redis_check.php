<?php
// What the PHP tests of redis_clients.py share. Their arguments are the ports of two nodes.

if (!class_exists('Redis')) {
    exit(77);
}

function same($got, $expected, string $what): void
{
    if ($got !== $expected) {
        fwrite(STDERR, "$what: " . var_export($got, true) . ' instead of ' . var_export($expected, true) . "\n");
        exit(1);
    }
}

function sorted(array $list): array
{
    sort($list);
    return $list;
}

$ports = [(int)$argv[1], (int)$argv[2]];
$keys = array_map(fn ($n) => "key$n", range(10, 69));
