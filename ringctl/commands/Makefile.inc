EXTRA_DIST += ringctl/commands/README.md
ringctl_ringctl_SOURCES += \
	ringctl/commands/advice.c \
	ringctl/commands/attempt.c ringctl/commands/attempt.h \
	ringctl/commands/capacity.c \
	ringctl/commands/catch_up.c \
	ringctl/commands/certs.c \
	ringctl/commands/change.c \
	ringctl/commands/commands.h \
	ringctl/commands/client_load.c ringctl/commands/client_load.h \
	ringctl/commands/clients.c \
	ringctl/commands/contents.c ringctl/commands/contents.h \
	ringctl/commands/every_node.c \
	ringctl/commands/config.c ringctl/commands/config.h \
	ringctl/commands/config_get.c \
	ringctl/commands/config_set.c \
	ringctl/commands/databases.c \
	ringctl/commands/move.c \
	ringctl/commands/placement.c \
	ringctl/commands/downgrade.c \
	ringctl/commands/durability.c ringctl/commands/durability.h \
	ringctl/commands/failover.c \
	ringctl/commands/findings.c ringctl/commands/findings.h \
	ringctl/commands/flash.c ringctl/commands/flash.h \
	ringctl/commands/forecast.c ringctl/commands/forecast.h \
	ringctl/commands/give.c \
	ringctl/commands/health.c \
	ringctl/commands/holders.c ringctl/commands/holders.h \
	ringctl/commands/hotkeys.c \
	ringctl/commands/impact.c ringctl/commands/impact.h \
	ringctl/commands/import.c \
	ringctl/commands/verify.c \
	ringctl/commands/init.c \
	ringctl/commands/jobs.c \
	ringctl/commands/joined.c \
	ringctl/commands/keys.c \
	ringctl/commands/latency.c \
	ringctl/commands/lists.c \
	ringctl/commands/losses.c ringctl/commands/losses.h \
	ringctl/commands/memory.c \
	ringctl/commands/misses.c \
	ringctl/commands/node_progress.c ringctl/commands/node_progress.h \
	ringctl/commands/nodes.c \
	ringctl/commands/ping.c \
	ringctl/commands/pod_secret.c \
	ringctl/commands/pools.c \
	ringctl/commands/problems.c ringctl/commands/problems.h \
	ringctl/commands/promote.c \
	ringctl/commands/regions.c ringctl/commands/regions.h ringctl/commands/regions_merge.c \
	ringctl/commands/survey.c ringctl/commands/survey.h \
	ringctl/commands/retention.c ringctl/commands/retention.h \
	ringctl/commands/room.c ringctl/commands/room.h \
	ringctl/commands/scale.c ringctl/commands/scale.h \
	ringctl/commands/show.c \
	ringctl/commands/shutdown.c \
	ringctl/commands/stop.c \
	ringctl/commands/stop_pod.c ringctl/commands/stop_pod.h \
	ringctl/commands/sidecar_secret.c \
	ringctl/commands/slow.c \
	ringctl/commands/standalone.c ringctl/commands/standalone.h \
	ringctl/commands/status_print.c \
	ringctl/commands/steps.c \
	ringctl/commands/top.c \
	ringctl/commands/users.c ringctl/commands/users.h ringctl/commands/users_cluster.c \
	ringctl/commands/users_file.c ringctl/commands/users_login.c \
	ringctl/commands/warming.c ringctl/commands/warming.h
