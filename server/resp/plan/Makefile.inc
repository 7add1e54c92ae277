server_resp_libresp_a_SOURCES += \
	server/resp/plan/ahead.c server/resp/plan/ahead.h \
	server/resp/plan/exec.c \
	server/resp/plan/gather.c \
	server/resp/plan/lone_plan.c \
	server/resp/plan/mget.c \
	server/resp/plan/multi.c server/resp/plan/multi.h \
	server/resp/plan/plan.c server/resp/plan/plan.h \
	server/resp/plan/plan_impl.h \
	server/resp/plan/plan_memory.c \
	server/resp/plan/plan_replies.c \
	server/resp/plan/plan_split.c \
	server/resp/plan/portions.c \
	server/resp/plan/receipt.c server/resp/plan/receipt.h \
	server/resp/plan/receipt_impl.h \
	server/resp/plan/receipt_item.c \
	server/resp/plan/receipt_recovery.c \
	server/resp/plan/receipt_slots.c \
	server/resp/plan/receipt_sweep.c \
	server/resp/plan/several.c server/resp/plan/several.h \
	server/resp/plan/split_write.c server/resp/plan/split_write.h \
	server/resp/plan/step.c \
	server/resp/plan/update.c
EXTRA_DIST += server/resp/plan/README.md
