noinst_LIBRARIES += server/membership/libmembership.a
server_membership_libmembership_a_SOURCES = \
	server/membership/accept.c \
	server/membership/activity.c server/membership/activity.h \
	server/membership/addresses.c server/membership/addresses.h \
	server/membership/admit.c \
	server/membership/bootstrap.c server/membership/bootstrap.h \
	server/membership/compat.c server/membership/compat.h \
	server/membership/coverage.c server/membership/coverage.h \
	server/membership/detour.c server/membership/detour.h \
	server/membership/diagnosis.c server/membership/diagnosis.h \
	server/membership/dial.c \
	server/membership/discovery.c server/membership/discovery.h \
	server/membership/downgrade.c server/membership/downgrade.h \
	server/membership/events.c server/membership/events.h \
	server/membership/growth.c server/membership/growth.h \
	server/membership/halt.c server/membership/halt.h \
	server/membership/hooks.c \
	server/membership/idle.c server/membership/idle.h \
	server/membership/impl.h \
	server/membership/inherit.c server/membership/inherit.h \
	server/membership/join.c server/membership/join.h \
	server/membership/joining.c server/membership/joining.h \
	server/membership/keeper_certs.c server/membership/keeper_certs.h \
	server/membership/known.c server/membership/known.h \
	server/membership/learner.c server/membership/learner.h \
	server/membership/leave.c server/membership/leave.h \
	server/membership/loaders.c server/membership/loaders.h \
	server/membership/logged.c server/membership/logged.h \
	server/membership/logged_impl.h server/membership/logged_note.c \
	server/membership/lone.c server/membership/lone.h \
	server/membership/membership.c server/membership/membership.h \
	server/membership/notice.c server/membership/notice.h \
	server/membership/peer_identity.c server/membership/peer_identity.h \
	server/membership/promotion.c server/membership/promotion.h \
	server/membership/publish.c server/membership/publish.h \
	server/membership/recovery.c server/membership/recovery.h \
	server/membership/recovery_durable.c \
	server/membership/recovery_epoch.c server/membership/recovery_impl.h \
	server/membership/recovery_load.c \
	server/membership/recovery_query.c \
	server/membership/regroup.c server/membership/regroup.h \
	server/membership/release.c server/membership/release.h \
	server/membership/replace.c server/membership/replace.h \
	server/membership/requests.c \
	server/membership/ring_names.c server/membership/ring_names.h \
	server/membership/blocker.c server/membership/blocker.h \
	server/membership/room.c server/membership/room.h \
	server/membership/roster.c server/membership/roster.h \
	server/membership/saved.c server/membership/saved.h \
	server/membership/secret.c server/membership/secret.h \
	server/membership/session.c server/membership/session.h \
	server/membership/settle.c server/membership/settle.h \
	server/membership/standing.c server/membership/standing.h \
	server/membership/stats.c server/membership/stats.h \
	server/membership/supervise.c server/membership/supervise.h \
	server/membership/thread.c server/membership/thread.h \
	server/membership/tunnel.c server/membership/tunnel.h \
	server/membership/vet.c server/membership/vet.h \
	server/membership/unfit.c server/membership/unfit.h \
	server/membership/votes.c server/membership/votes.h \
	server/membership/worker.c \
	server/membership/zone.c server/membership/zone.h \
	server/membership/tbl/node_stats.h
EXTRA_DIST += server/membership/README.md
