noinst_LIBRARIES += server/membership/libmembership.a
server_membership_libmembership_a_SOURCES = \
	server/membership/bootstrap.c server/membership/bootstrap.h \
	server/membership/hooks.c \
	server/membership/idle.c server/membership/idle.h \
	server/membership/impl.h \
	server/membership/membership.c server/membership/membership.h \
	server/membership/requests.c \
	server/membership/ring_names.c server/membership/ring_names.h \
	server/membership/thread.c server/membership/thread.h \
	server/membership/worker.c \
	server/membership/changes/growth.c server/membership/changes/growth.h \
	server/membership/changes/halt.c server/membership/changes/halt.h \
	server/membership/changes/stop_intent.c server/membership/changes/stop_intent.h \
	server/membership/changes/join.c server/membership/changes/join.h \
	server/membership/changes/joining.c server/membership/changes/joining.h \
	server/membership/changes/leave.c server/membership/changes/leave.h \
	server/membership/changes/promotion.c server/membership/changes/promotion.h \
	server/membership/changes/regroup.c server/membership/changes/regroup.h \
	server/membership/changes/roster.c server/membership/changes/roster.h \
	server/membership/changes/zone.c server/membership/changes/zone.h \
	server/membership/epochs/blocker.c server/membership/epochs/blocker.h \
	server/membership/epochs/publish.c server/membership/epochs/publish.h \
	server/membership/epochs/release.c server/membership/epochs/release.h \
	server/membership/epochs/standing.c server/membership/epochs/standing.h \
	server/membership/epochs/supervise.c server/membership/epochs/supervise.h \
	server/membership/epochs/votes.c server/membership/epochs/votes.h \
	server/membership/peers/accept.c \
	server/membership/peers/addresses.c server/membership/peers/addresses.h \
	server/membership/peers/admit.c \
	server/membership/peers/detour.c server/membership/peers/detour.h \
	server/membership/peers/dial.c \
	server/membership/peers/hint.c server/membership/peers/hint.h \
	server/membership/peers/keeper_certs.c server/membership/peers/keeper_certs.h \
	server/membership/peers/known.c server/membership/peers/known.h \
	server/membership/peers/locator.c server/membership/peers/locator.h \
	server/membership/peers/notice.c server/membership/peers/notice.h \
	server/membership/peers/peer_identity.c server/membership/peers/peer_identity.h \
	server/membership/peers/secret.c server/membership/peers/secret.h \
	server/membership/peers/session.c server/membership/peers/session.h \
	server/membership/peers/tunnel.c server/membership/peers/tunnel.h \
	server/membership/repair/inherit.c server/membership/repair/inherit.h \
	server/membership/repair/learner.c server/membership/repair/learner.h \
	server/membership/repair/own_mark.c server/membership/repair/own_mark.h \
	server/membership/repair/replace.c server/membership/repair/replace.h \
	server/membership/repair/failback.c server/membership/repair/failback.h \
	server/membership/repair/room.c server/membership/repair/room.h \
	server/membership/repair/settle.c server/membership/repair/settle.h \
	server/membership/repair/unfit.c server/membership/repair/unfit.h \
	server/membership/restart/identity.c server/membership/restart/identity.h \
	server/membership/restart/loaders.c server/membership/restart/loaders.h \
	server/membership/restart/logged.c server/membership/restart/logged.h \
	server/membership/restart/logged_impl.h \
	server/membership/restart/logged_note.c \
	server/membership/restart/lone.c server/membership/restart/lone.h \
	server/membership/restart/recovery.c server/membership/restart/recovery.h \
	server/membership/restart/recovery_durable.c \
	server/membership/restart/recovery_epoch.c \
	server/membership/restart/recovery_impl.h \
	server/membership/restart/recovery_load.c \
	server/membership/restart/recovery_query.c \
	server/membership/restart/saved.c server/membership/restart/saved.h \
	server/membership/restart/vet.c server/membership/restart/vet.h \
	server/membership/status/actions.c server/membership/status/actions.h \
	server/membership/status/activity.c server/membership/status/activity.h \
	server/membership/status/gather.c server/membership/status/gather.h \
	server/membership/status/advance.c server/membership/status/advance.h \
	server/membership/status/coverage.c server/membership/status/coverage.h \
	server/membership/status/diagnosis.c server/membership/status/diagnosis.h \
	server/membership/status/peer_view.c server/membership/status/peer_view.h \
	server/membership/status/strict.c server/membership/status/strict.h \
	server/membership/status/unsafe.c server/membership/status/unsafe.h \
	server/membership/status/discovery.c server/membership/status/discovery.h \
	server/membership/status/events.c server/membership/status/events.h \
	server/membership/status/own_facts.c server/membership/status/own_facts.h \
	server/membership/status/stats.c server/membership/status/stats.h \
	server/membership/tbl/node_stats.h \
	server/membership/upgrade/compat.c server/membership/upgrade/compat.h \
	server/membership/upgrade/goals.c server/membership/upgrade/goals.h \
	server/membership/upgrade/high_databases.c server/membership/upgrade/high_databases.h \
	server/membership/upgrade/downgrade.c server/membership/upgrade/downgrade.h
EXTRA_DIST += server/membership/README.md
