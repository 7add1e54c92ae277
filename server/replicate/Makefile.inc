noinst_LIBRARIES += server/replicate/libreplicate.a
server_replicate_libreplicate_a_SOURCES = \
	server/replicate/admission.c server/replicate/admission.h \
	server/replicate/anti_entropy.c server/replicate/anti_entropy.h \
	server/replicate/apply.c server/replicate/apply.h \
	server/replicate/apply_context.h server/replicate/apply_structure.c \
	server/replicate/attach.c server/replicate/attach.h \
	server/replicate/authority.c server/replicate/authority.h \
	server/replicate/backlog.c server/replicate/backlog.h \
	server/replicate/compare.c server/replicate/compare.h \
	server/replicate/copies.c \
	server/replicate/credit.c server/replicate/credit.h \
	server/replicate/custody.c server/replicate/custody.h \
	server/replicate/describe.c server/replicate/describe.h \
	server/replicate/edits/applier.c server/replicate/edits/applier.h \
	server/replicate/edits/backoff.c server/replicate/edits/backoff.h \
	server/replicate/edits/brief.c server/replicate/edits/brief.h \
	server/replicate/edits/capture.c server/replicate/edits/capture.h \
	server/replicate/edits/copy.c server/replicate/edits/copy.h \
	server/replicate/edits/hold.c server/replicate/edits/hold.h \
	server/replicate/edits/parked.c server/replicate/edits/parked.h \
	server/replicate/edits/job.c server/replicate/edits/job.h \
	server/replicate/edits/log.c server/replicate/edits/log.h \
	server/replicate/edits/mend.c server/replicate/edits/mend.h \
	server/replicate/edits/move.c server/replicate/edits/move.h \
	server/replicate/edits/receiver.c server/replicate/edits/receiver.h \
	server/replicate/edits/sender.c server/replicate/edits/sender.h \
	server/replicate/edits/takeover.c server/replicate/edits/takeover.h \
	server/replicate/edits/turn.c server/replicate/edits/turn.h \
	server/replicate/edits/wire.h \
	server/replicate/freshness.c \
	server/replicate/gather.c server/replicate/gather.h \
	server/replicate/gone.c server/replicate/gone.h \
	server/replicate/handover.c server/replicate/handover.h \
	server/replicate/headroom.c server/replicate/headroom.h \
	server/replicate/heat.c server/replicate/heat.h \
	server/replicate/inbox.c server/replicate/inbox.h \
	server/replicate/lacks.c server/replicate/lacks.h \
	server/replicate/lacks_rounds.c \
	server/replicate/level.c server/replicate/level.h \
	server/replicate/mark.c server/replicate/mark.h \
	server/replicate/mutation.c server/replicate/mutation.h \
	server/replicate/notes.c server/replicate/notes.h \
	server/replicate/pace.c server/replicate/pace.h \
	server/replicate/partial/changed_keys.c server/replicate/partial/changed_keys.h \
	server/replicate/partial/exchange.c server/replicate/partial/exchange.h \
	server/replicate/partial/partial.c server/replicate/partial/partial.h \
	server/replicate/placement.c server/replicate/placement.h \
	server/replicate/pool_set.c server/replicate/pool_set.h \
	server/replicate/position_table.c server/replicate/position_table.h \
	server/replicate/prefetch.h \
	server/replicate/progress.c server/replicate/progress.h \
	server/replicate/prospect.c server/replicate/prospect.h \
	server/replicate/reclaim.c server/replicate/reclaim.h \
	server/replicate/record.c server/replicate/record.h \
	server/replicate/refill.c server/replicate/refill.h \
	server/replicate/refusals.c server/replicate/refusals.h \
	server/replicate/replicate.c server/replicate/replicate.h \
	server/replicate/restate.c server/replicate/restate.h \
	server/replicate/round.h server/replicate/round_wants.c \
	server/replicate/round_walk.c server/replicate/round_walk.h \
	server/replicate/reserve.c server/replicate/reserve.h \
	server/replicate/session.c server/replicate/session.h \
	server/replicate/state.h \
	server/replicate/shared_walk.c server/replicate/shared_walk.h \
	server/replicate/shortfall.c server/replicate/shortfall.h \
	server/replicate/sorting.c server/replicate/sorting.h \
	server/replicate/span.c server/replicate/span.h \
	server/replicate/stats.c \
	server/replicate/long_value.c server/replicate/long_value.h \
	server/replicate/stream.c server/replicate/stream.h \
	server/replicate/trace.c server/replicate/trace.h \
	server/replicate/tracking.c \
	server/replicate/turn.c \
	server/replicate/wait.c server/replicate/wait.h \
	server/replicate/wait_disk.c server/replicate/wait_disk.h \
	server/replicate/wait_failback.c server/replicate/wait_failback.h \
	server/replicate/waiver.c server/replicate/waiver.h \
	server/replicate/wall_clock.c server/replicate/wall_clock.h \
	server/replicate/wins.c server/replicate/wins.h \
	server/replicate/worker.c \
	server/replicate/written_pools.c server/replicate/written_pools.h \
	server/replicate/tbl/stats.h
EXTRA_DIST += server/replicate/README.md server/replicate/edits/README.md \
	server/replicate/partial/README.md
