# Three Ringcache nodes on one machine: a replicated cache with automatic failover.
#
#   docker compose -f THIS-FILE up -d
#   docker compose -f THIS-FILE exec a ringctl status
#
# Any node serves any key. Clients connect to 127.0.0.1:11211, 11212 or 11213, or from other services
# to a:11211, b:11211 or c:11211. The dashboard is at http://127.0.0.1:9150/. No port requires a
# password, so they are published only on 127.0.0.1. For several machines, use "ringctl init".
x-node: &node
  image: ringcached
  environment:
    RINGCACHE_OPT_PEERS: a=a,b=b,c=c
    RINGCACHE_OPT_SECRET: /secret/cluster
    RINGCACHE_OPT_MEMORY_LIMIT: 256
    RINGCACHE_OPT_THREADS: 2
    RINGCACHE_OPT_DATA_DIR: /data/ringcache
    RINGCACHE_OPT_HTTP: 0.0.0.0:9150
    RINGCTL_SECRET: /secret/cluster
  depends_on:
    secret: {condition: service_completed_successfully}
  healthcheck:
    test: [CMD, ringctl, ready]
    interval: 5s
    start_period: 5m
  # A node hands over its keys before it exits.
  stop_grace_period: 2m
  restart: unless-stopped

services:
  # Generates the cluster's secret at the first start.
  secret:
    image: ringcached
    command: [sh, -c, "test -s /data/cluster || (umask 077; head -c 32 /dev/urandom | base64 >/data/cluster)"]
    volumes: ["secret:/data"]
  a:
    <<: *node
    command: [--node=a]
    ports: ["127.0.0.1:11211:11211", "127.0.0.1:9150:9150"]
    volumes: ["a:/data", "secret:/secret:ro"]
  b:
    <<: *node
    command: [--node=b]
    ports: ["127.0.0.1:11212:11211"]
    volumes: ["b:/data", "secret:/secret:ro"]
  c:
    <<: *node
    command: [--node=c]
    ports: ["127.0.0.1:11213:11211"]
    volumes: ["c:/data", "secret:/secret:ro"]

volumes:
  secret:
  a:
  b:
  c:
