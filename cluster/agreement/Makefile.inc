noinst_LIBRARIES += cluster/agreement/libagreement.a
cluster_agreement_libagreement_a_SOURCES = \
	cluster/agreement/absence.c cluster/agreement/absence.h \
	cluster/agreement/agreement.c cluster/agreement/agreement.h \
	cluster/agreement/agreement_state.c \
	cluster/agreement/authority.c cluster/agreement/authority.h \
	cluster/agreement/ballots.c cluster/agreement/ballots.h \
	cluster/agreement/best_copy.c cluster/agreement/best_copy.h \
	cluster/agreement/complete.c cluster/agreement/complete.h \
	cluster/agreement/durable.c cluster/agreement/durable.h \
	cluster/agreement/forced_map.c cluster/agreement/forced_map.h \
	cluster/agreement/founding.c cluster/agreement/founding.h \
	cluster/agreement/grace.c cluster/agreement/grace.h \
	cluster/agreement/job.c cluster/agreement/job.h \
	cluster/agreement/job_board.c cluster/agreement/job_board.h \
	cluster/agreement/lease.c cluster/agreement/lease.h \
	cluster/agreement/lease_news.c cluster/agreement/lease_news.h \
	cluster/agreement/map.c cluster/agreement/map.h \
	cluster/agreement/next_map.c cluster/agreement/next_map.h \
	cluster/agreement/next_voters.c cluster/agreement/next_voters.h \
	cluster/agreement/outage.c cluster/agreement/outage.h \
	cluster/agreement/note.c cluster/agreement/note.h \
	cluster/agreement/positions.c cluster/agreement/positions.h \
	cluster/agreement/proposer.c cluster/agreement/proposer.h \
	cluster/agreement/read_lease.c cluster/agreement/read_lease.h \
	cluster/agreement/registry.h \
	cluster/agreement/rules.h \
	cluster/agreement/serve.c cluster/agreement/serve.h \
	cluster/agreement/source.c cluster/agreement/source.h \
	cluster/agreement/stale.c cluster/agreement/stale.h \
	cluster/agreement/stall.c cluster/agreement/stall.h \
	cluster/agreement/vote.c cluster/agreement/vote.h \
	cluster/agreement/voter.c cluster/agreement/voter.h \
	cluster/agreement/wishes.c \
	cluster/agreement/tbl/authority_has.h \
	cluster/agreement/tbl/rules.h \
	cluster/agreement/tbl/vote_messages.h
EXTRA_DIST += cluster/agreement/README.md
