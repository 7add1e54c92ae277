#!/usr/bin/python3
"""Locks, rate limiters, cache tags and a job queue run unchanged through three nodes at once.

    redis_apps.py [--only NAME] [--reference PROGRAM]
"""

import concurrent.futures
import multiprocessing

import client  # noqa: F401 (finds testlib)
import testlib
from redis_setup import connect, need, redis, run, run_applications


def at_once(function, ports):
    with concurrent.futures.ThreadPoolExecutor(len(ports)) as pool:
        return list(pool.map(function, ports))


def redis_py_lock(ports, _):
    def count(port):
        node = connect(port)
        for _ in range(30):
            with node.lock("guard", timeout=600, sleep=0.002, blocking_timeout=testlib.PATIENCE):
                node.set("guarded", int(node.get("guarded") or 0) + 1)
    at_once(count, ports)
    one, other = connect(ports[0]), connect(ports[1])
    assert one.get("guarded") == b"90"
    mine, yours = one.lock("guard", timeout=600), other.lock("guard")
    assert mine.acquire(blocking=False) and not yours.acquire(blocking=False)
    assert mine.extend(600) and other.ttl("guard") > 600
    assert mine.reacquire() and other.ttl("guard") <= 600
    assert other.delete("guard") and yours.acquire(blocking=False)
    try:
        mine.release()
    except redis.exceptions.LockNotOwnedError:
        assert yours.owned()
    else:
        raise AssertionError("a former holder has released the lock")


def redis_py_rate_limiters(ports, _):
    limits = need("limits", "python3-limits")
    rate = limits.parse("50/hour")
    for strategy in (limits.strategies.FixedWindowRateLimiter, limits.strategies.MovingWindowRateLimiter):
        def accepted(port, strategy=strategy):
            storage = limits.storage.storage_from_string("redis://127.0.0.1:%d" % port)
            return sum(strategy(storage).hit(rate, strategy.__name__) for _ in range(30))
        assert sum(at_once(accepted, ports)) == 50


def django_incr(ports, _):
    need("django_redis", "python3-django-redis")
    from django.conf import settings
    from django.core.cache import caches
    settings.configure(CACHES={
        str(port): {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": "redis://127.0.0.1:%d/2" % port} for port in ports})
    caches[str(ports[0])].set("views", 0, timeout=600)
    seen = at_once(lambda port: [caches[str(port)].incr("views") for _ in range(100)], [*ports, ports[0]])
    assert sorted(sum(seen, [])) == list(range(1, 401))


def php_session_locking(ports, _):
    at_once(lambda port: run("php-redis", "php", "session_locking.php", port, 30), ports)
    node = connect(ports[0], db=3)
    assert node.get("PHPREDIS_SESSION:visitor") == b"visits|i:90;" and node.dbsize() == 1


def symfony_locks_and_rate_limiters(ports, _):
    run("php-symfony-rate-limiter", "php", "symfony_lock.php", *ports)


def laravel_cache_tags(ports, _):
    run("php-illuminate-cache", "php", "laravel_cache.php", *ports)


def rq_jobs(ports, _):
    rq = need("rq", "python3-rq")
    queue = rq.Queue("low", connection=connect(ports[0]))

    def work(port):
        rq.Worker(["high", "low"], connection=connect(port)).work(logging_level="CRITICAL")
    workers = [multiprocessing.get_context("fork").Process(target=work, args=(port,), daemon=True) for port in ports[1:]]
    for worker in workers:
        worker.start()
    testlib.wait_for(lambda: rq.Worker.count(queue=queue) == 2, "two workers")
    jobs = [queue.enqueue("operator.mul", n, n) for n in range(10)]
    jobs.append(rq.Queue("high", connection=queue.connection).enqueue("operator.mul", 10, 10, depends_on=jobs[-1]))
    bad = queue.enqueue("operator.truediv", 1, 0, retry=rq.Retry(max=1))
    testlib.wait_for(lambda: all(job.is_finished for job in jobs) and bad.is_failed, "the jobs")
    for worker in workers:
        worker.terminate()
        worker.join(testlib.PATIENCE)
        assert worker.exitcode == 0
    assert [[result.return_value for result in job.results()] for job in jobs] == [[n * n] for n in range(11)]
    assert "ZeroDivisionError" in bad.latest_result().exc_string
    assert queue.failed_job_registry.get_job_ids() == [bad.id] and queue.finished_job_registry.count == 10
    assert queue.is_empty() and rq.Worker.count(queue=queue) == 0


run_applications([redis_py_lock, redis_py_rate_limiters, django_incr, php_session_locking, symfony_locks_and_rate_limiters,
                  laravel_cache_tags, rq_jobs], __doc__)
