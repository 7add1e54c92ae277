<?php
// For pool_settings.py: pool_settings.php CLIENT COPIES PORT... prints how many of 100 rounds went wrong.
[$client, $copies, $ports] = [$argv[1], (int)$argv[2], array_slice($argv, 3)];
$wrong = 0;
if ($client === 'sessions') {
	ini_set('memcache.session_redundancy', $copies);
	ini_set('session.save_handler', 'memcache');
	ini_set('session.save_path', implode(',', array_map(fn($port) => "tcp://127.0.0.1:$port?timeout=60", $ports)));
	for ($n = 0; $n < 100; $n++) {
		session_id("session$n");
		session_start();
		$_SESSION['n'] = $n;
		$wrong += !(session_write_close() && session_start() && $_SESSION === ['n' => $n] && session_destroy());
	}
} else {
	ini_set('memcache.redundancy', $copies);
	$cache = new $client;
	if ($client === 'Memcached')
		$cache->setOptions([Memcached::OPT_BINARY_PROTOCOL => true, Memcached::OPT_NUMBER_OF_REPLICAS => $copies - 1]);
	foreach ($ports as $port)
		$cache->addServer('127.0.0.1', (int)$port);
	for ($n = 0; $n < 100; $n++)
		$wrong += !($cache->set("k$n", 1) && $cache->increment("k$n") && $cache->get("k$n") == 2 && $cache->delete("k$n"));
}
echo $wrong;
