apiVersion: v2
name: ringcache
description: A distributed, replicated in-memory cache that speaks the memcached and Redis protocols
type: application
version: 0.6.0
appVersion: "0.6.0"
kubeVersion: ">=1.21.0-0"
