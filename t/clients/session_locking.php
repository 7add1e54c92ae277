<?php
// Counts visits in a locked session. Arguments: a port and the number of visits. See redis_apps.py.
require __DIR__ . '/redis_check.php';

// phpredis only warns if it cannot take or release the lock.
set_error_handler(fn ($level, $message) => same($message, '', 'a warning'));
ini_set('session.save_handler', 'redis');
ini_set('session.save_path', "tcp://127.0.0.1:$argv[1]?database=3");
ini_set('session.use_cookies', '0');
ini_set('redis.session.locking_enabled', '1');
ini_set('redis.session.lock_expire', '600');
ini_set('redis.session.lock_retries', '10000');
for ($i = 0; $i < $argv[2]; $i++) {
    session_id('visitor');
    same(session_start(), true, 'session_start');
    usleep(1000);
    $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
    session_write_close();
}
