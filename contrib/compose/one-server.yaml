# One Ringcache server: a cache that keeps its items across restarts.
#
#   docker compose -f THIS-FILE up -d
#   docker compose -f THIS-FILE exec ringcache ringctl status
#
# memcached and Redis clients connect to 127.0.0.1:11211, or from other services to ringcache:11211.
# The dashboard is at http://127.0.0.1:9150/. Neither port requires a password, so they are published
# only on 127.0.0.1. A full cache evicts items. For Redis' defaults, which refuse writes instead, add
# --profile=redis, --port=11211 and --no-protected-mode.
services:
  ringcache:
    image: ringcached
    command: [--memory-limit=256, --threads=2, --data-dir=/data/ringcache, "--http=0.0.0.0:9150"]
    ports: ["127.0.0.1:11211:11211", "127.0.0.1:9150:9150"]
    volumes: ["data:/data"]
    healthcheck:
      test: [CMD, ringctl, ready]
      interval: 5s
      start_period: 5m
    stop_grace_period: 1m
    restart: unless-stopped

volumes:
  data:
