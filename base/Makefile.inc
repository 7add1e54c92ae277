noinst_LIBRARIES += base/libbase.a
base_libbase_a_SOURCES = \
	base/advice.c base/advice.h \
	base/assert.h \
	base/atomics.h \
	base/banned.h \
	base/buffer.c base/buffer.h \
	base/progress.c base/progress.h \
	base/closest.c base/closest.h \
	base/config_file.c base/config_file.h \
	base/config_line.c base/config_line.h \
	base/confine.c base/confine.h \
	base/fiber.c base/fiber.h \
	base/file_watch.c base/file_watch.h \
	base/glob.c base/glob.h \
	base/host_port.c base/host_port.h \
	base/json.c base/json.h \
	base/key_name.h \
	base/lcs.c base/lcs.h \
	base/large_buffers.h \
	base/lock.c base/lock.h \
	base/log.c base/log.h \
	base/log_limit.c base/log_limit.h \
	base/log_queue.c base/log_queue.h \
	base/long_copy.c base/long_copy.h \
	base/long_options.c base/long_options.h \
	base/losses.c base/losses.h base/tbl/losses.h \
	base/machine.c base/machine.h \
	base/monotonic.h \
	base/number.c base/number.h \
	base/panic.c \
	base/printable.c base/printable.h \
	base/probes.c base/probes.h \
	base/quantity.c base/quantity.h \
	base/redis_words.c base/redis_words.h \
	base/slice.h \
	base/replace_file.c base/replace_file.h \
	base/text_file.c base/text_file.h \
	base/utf8.c base/utf8.h \
	base/vector.h \
	base/tbl/locks.h \
	base/tbl/probes.h
EXTRA_DIST += base/README.md
