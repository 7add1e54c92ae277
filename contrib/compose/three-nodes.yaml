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
  # The first node to start generates the cluster's secret. Each node has its own directory in the volume.
  entrypoint:
    - sh
    - -ec
    - |
      flock /data sh -c 'umask 077; test -s /data/secret || head -c 32 /dev/urandom | base64 >/data/secret'
      exec ringcached "$$@"
    - sh
  environment:
    RINGCACHE_OPT_PEERS: a=a,b=b,c=c
    RINGCACHE_OPT_SECRET: /data/secret
    RINGCACHE_OPT_MEMORY_LIMIT: 256
    RINGCACHE_OPT_THREADS: 2
    RINGCACHE_OPT_HTTP: 0.0.0.0:9150
    RINGCTL_SECRET: /data/secret
  volumes: ["data:/data"]
  healthcheck:
    test: [CMD, ringctl, ready]
    interval: 5s
    start_period: 5m
  # A node hands over its keys before it exits.
  stop_grace_period: 2m
  restart: unless-stopped

services:
  a:
    <<: *node
    command: [--node=a, --data-dir=/data/a]
    ports: ["127.0.0.1:11211:11211", "127.0.0.1:9150:9150"]
  b:
    <<: *node
    command: [--node=b, --data-dir=/data/b]
    ports: ["127.0.0.1:11212:11211"]
  c:
    <<: *node
    command: [--node=c, --data-dir=/data/c]
    ports: ["127.0.0.1:11213:11211"]

volumes:
  data:
