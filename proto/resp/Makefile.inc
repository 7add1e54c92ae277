EXTRA_DIST += proto/resp/README.md
proto_libproto_a_SOURCES += \
	proto/resp/double.c proto/resp/double.h \
	proto/resp/dump.c proto/resp/dump.h \
	proto/resp/encode.h \
	proto/resp/library.c proto/resp/library.h \
	proto/resp/master_names.c proto/resp/master_names.h \
	proto/resp/rdb.c proto/resp/rdb.h \
	proto/resp/rdb_input.c proto/resp/rdb_input.h \
	proto/resp/rdb_pack.c proto/resp/rdb_pack.h \
	proto/resp/rdb_file.c proto/resp/rdb_file.h \
	proto/resp/rdb_writer.c proto/resp/rdb_writer.h \
	proto/resp/keys.c proto/resp/keys.h \
	proto/resp/number.c proto/resp/number.h \
	proto/resp/parse.c proto/resp/parse.h \
	proto/resp/plain.h \
	proto/resp/synopsis.c proto/resp/synopsis.h \
	proto/resp/table.c proto/resp/table.h \
	proto/resp/take.c proto/resp/take.h \
	proto/resp/tbl/cluster.h \
	proto/resp/tbl/commands.h \
	proto/resp/tbl/connection.h \
	proto/resp/tbl/flush.h \
	proto/resp/tbl/keys.h \
	proto/resp/tbl/sort.h \
	proto/resp/tbl/pubsub.h \
	proto/resp/tbl/sentinel.h \
	proto/resp/tbl/bits.h \
	proto/resp/tbl/hyperloglog.h \
	proto/resp/tbl/hashes.h \
	proto/resp/tbl/hash_expiry.h \
	proto/resp/tbl/sets.h \
	proto/resp/tbl/lists.h \
	proto/resp/tbl/sorted_sets.h \
	proto/resp/tbl/geo.h \
	proto/resp/tbl/streams.h \
	proto/resp/tbl/scripts.h \
	proto/resp/tbl/functions.h \
	proto/resp/tbl/strings.h \
	proto/resp/tbl/tools.h \
	proto/resp/tbl/transactions.h \
	proto/resp/write.h
