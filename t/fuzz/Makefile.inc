# With --enable-fuzzers (and CC=clang-22) each target is a libFuzzer program: "make fuzz" runs them for FUZZ_SECONDS each.
# Without, the same targets run over the corpus in make check.
FUZZ_TARGETS = \
	t/fuzz/fuzz_acl \
	t/fuzz/fuzz_actions \
	t/fuzz/fuzz_address_book \
	t/fuzz/fuzz_announce \
	t/fuzz/fuzz_aof \
	t/fuzz/fuzz_aof_manifest \
	t/fuzz/fuzz_auth \
	t/fuzz/fuzz_backup \
	t/fuzz/fuzz_backup_reply \
	t/fuzz/fuzz_bench \
	t/fuzz/fuzz_binary \
	t/fuzz/fuzz_brief \
	t/fuzz/fuzz_changes \
	t/fuzz/fuzz_classic \
	t/fuzz/fuzz_client_url \
	t/fuzz/fuzz_config \
	t/fuzz/fuzz_conn \
	t/fuzz/fuzz_double \
	t/fuzz/fuzz_dump \
	t/fuzz/fuzz_dump_record \
	t/fuzz/fuzz_edits \
	t/fuzz/fuzz_etcd_json \
	t/fuzz/fuzz_etcd_url \
	t/fuzz/fuzz_flush_marks \
	t/fuzz/fuzz_follow \
	t/fuzz/fuzz_admin \
	t/fuzz/fuzz_fanout \
	t/fuzz/fuzz_functions \
	t/fuzz/fuzz_tracking \
	t/fuzz/fuzz_follow_news \
	t/fuzz/fuzz_frame \
	t/fuzz/fuzz_handshake \
	t/fuzz/fuzz_hll \
	t/fuzz/fuzz_host_port \
	t/fuzz/fuzz_http_basic \
	t/fuzz/fuzz_http_browser \
	t/fuzz/fuzz_http_framing \
	t/fuzz/fuzz_http_reply \
	t/fuzz/fuzz_import_json \
	t/fuzz/fuzz_import_memcached \
	t/fuzz/fuzz_import_rdb \
	t/fuzz/fuzz_import_url \
	t/fuzz/fuzz_journal \
	t/fuzz/fuzz_keep \
	t/fuzz/fuzz_look_ahead \
	t/fuzz/fuzz_manifest \
	t/fuzz/fuzz_short_multi \
	t/fuzz/fuzz_meta \
	t/fuzz/fuzz_near \
	t/fuzz/fuzz_object \
	t/fuzz/fuzz_pem \
	t/fuzz/fuzz_overrides \
	t/fuzz/fuzz_pools \
	t/fuzz/fuzz_users_record \
	t/fuzz/fuzz_positions \
	t/fuzz/fuzz_redis_conf \
	t/fuzz/fuzz_remote \
	t/fuzz/fuzz_region_item \
	t/fuzz/fuzz_replicate \
	t/fuzz/fuzz_resp \
	t/fuzz/fuzz_rest \
	t/fuzz/fuzz_saved \
	t/fuzz/fuzz_script \
	t/fuzz/fuzz_settings \
	t/fuzz/fuzz_sort \
	t/fuzz/fuzz_stream \
	t/fuzz/fuzz_topology \
	t/fuzz/fuzz_problems \
	t/fuzz/fuzz_unzstd \
	t/fuzz/fuzz_until \
	t/fuzz/fuzz_usage \
	t/fuzz/fuzz_users \
	t/fuzz/fuzz_users_edit \
	t/fuzz/fuzz_vote \
	t/fuzz/fuzz_wake \
	t/fuzz/fuzz_warm_reply
FUZZ_SECONDS = 60

if FUZZERS
check_PROGRAMS += $(FUZZ_TARGETS)
FUZZ_MAIN =
FUZZ_FLAGS = -fsanitize=fuzzer
else
UNIT += $(FUZZ_TARGETS)
FUZZ_MAIN = t/fuzz/libdriver.a
FUZZ_FLAGS =
endif
t/fuzz/%: AM_LDFLAGS += $(FUZZ_FLAGS)
check_LIBRARIES = t/fuzz/libdriver.a
t_fuzz_libdriver_a_SOURCES = t/fuzz/main.c
EXTRA_DIST += t/corpus t/fuzz/parse.h

t_fuzz_fuzz_acl_LDADD = $(FUZZ_MAIN) $(LIBS_SERVER)
t_fuzz_fuzz_announce_LDADD = $(FUZZ_MAIN) $(LIBS_MEMBERSHIP)
t_fuzz_fuzz_aof_LDADD = $(FUZZ_MAIN) $(LIBS_AOF)
t_fuzz_fuzz_aof_manifest_LDADD = $(FUZZ_MAIN) $(LIBS_AOF)
t_fuzz_fuzz_auth_LDADD = $(FUZZ_MAIN) $(LIBS_SERVER)
t_fuzz_fuzz_backup_LDADD = $(FUZZ_MAIN) $(LIBS_CLUSTER)
t_fuzz_fuzz_backup_reply_SOURCES = t/fuzz/fuzz_backup_reply.c ringctl/backup/item_reader.c ringctl/backup/parts.c
t_fuzz_fuzz_backup_reply_LDADD = $(FUZZ_MAIN) server/resp/libresp.a $(LIBS_JOURNAL) $(LIBS_PROTO)
t_fuzz_fuzz_bench_CPPFLAGS = $(AM_CPPFLAGS) $(HIREDIS_CFLAGS)
t_fuzz_fuzz_bench_LDADD = $(FUZZ_MAIN) $(LIBS_BENCH)
t_fuzz_fuzz_resp_LDADD = $(FUZZ_MAIN) $(LIBS_PROTO)
t_fuzz_fuzz_rest_LDADD = $(FUZZ_MAIN) $(LIBS_PROTO)
t_fuzz_fuzz_binary_LDADD = $(FUZZ_MAIN) $(LIBS_PROTO)
t_fuzz_fuzz_brief_LDADD = $(FUZZ_MAIN) $(LIBS_SERVER)
t_fuzz_fuzz_changes_LDADD = $(FUZZ_MAIN) $(LIBS_REGION)
t_fuzz_fuzz_classic_LDADD = $(FUZZ_MAIN) $(LIBS_PROTO)
t_fuzz_fuzz_config_LDADD = $(FUZZ_MAIN) $(LIBS_SERVER)
t_fuzz_fuzz_redis_conf_LDADD = $(FUZZ_MAIN) $(LIBS_SERVER)
t_fuzz_fuzz_conn_LDADD = $(FUZZ_MAIN) $(LIBS_SERVER)
t_fuzz_fuzz_double_LDADD = $(FUZZ_MAIN) $(LIBS_PROTO)
t_fuzz_fuzz_dump_LDADD = $(FUZZ_MAIN) $(LIBS_PROTO)
t_fuzz_fuzz_dump_record_LDADD = $(FUZZ_MAIN) $(LIBS_JOURNAL)
t_fuzz_fuzz_edits_LDADD = $(FUZZ_MAIN) $(LIBS_SLAB)
t_fuzz_fuzz_etcd_json_LDADD = $(FUZZ_MAIN) $(LIBS_KEEPER)
t_fuzz_fuzz_etcd_url_LDADD = $(FUZZ_MAIN) $(LIBS_KEEPER)
t_fuzz_fuzz_flush_marks_LDADD = $(FUZZ_MAIN) $(LIBS_SLAB)
t_fuzz_fuzz_follow_LDADD = $(FUZZ_MAIN) $(LIBS_IMPORT)
t_fuzz_fuzz_admin_LDADD = $(FUZZ_MAIN) $(LIBS_MEMBERSHIP)
t_fuzz_fuzz_fanout_LDADD = $(FUZZ_MAIN) $(LIBS_MEMBERSHIP)
t_fuzz_fuzz_functions_LDADD = $(FUZZ_MAIN) $(LIBS_MEMBERSHIP)
t_fuzz_fuzz_near_LDADD = $(FUZZ_MAIN) $(LIBS_MEMBERSHIP)
t_fuzz_fuzz_tracking_LDADD = $(FUZZ_MAIN) $(LIBS_MEMBERSHIP)
t_fuzz_fuzz_follow_news_LDADD = $(FUZZ_MAIN) server/region/libregion.a $(LIBS_CLUSTER)
t_fuzz_fuzz_address_book_LDADD = $(FUZZ_MAIN) $(LIBS_NET)
t_fuzz_fuzz_frame_LDADD = $(FUZZ_MAIN) $(LIBS_CLUSTER)
t_fuzz_fuzz_hll_LDADD = $(FUZZ_MAIN) $(LIBS_MEMBERSHIP)
t_fuzz_fuzz_handshake_LDADD = $(FUZZ_MAIN) $(LIBS_CLUSTER)
t_fuzz_fuzz_host_port_LDADD = $(FUZZ_MAIN) $(LIBS_BASE)
t_fuzz_fuzz_http_basic_LDADD = $(FUZZ_MAIN) $(LIBS_HTTP)
t_fuzz_fuzz_http_browser_LDADD = $(FUZZ_MAIN) $(LIBS_HTTP)
t_fuzz_fuzz_http_framing_LDADD = $(FUZZ_MAIN) $(LIBS_HTTP)
t_fuzz_fuzz_http_reply_LDADD = $(FUZZ_MAIN) $(LIBS_IMPORT)
t_fuzz_fuzz_import_json_LDADD = $(FUZZ_MAIN) $(LIBS_IMPORT)
t_fuzz_fuzz_import_memcached_LDADD = $(FUZZ_MAIN) $(LIBS_IMPORT)
t_fuzz_fuzz_import_rdb_LDADD = $(FUZZ_MAIN) $(LIBS_IMPORT)
t_fuzz_fuzz_actions_LDADD = $(FUZZ_MAIN) $(LIBS_HTTP)
t_fuzz_fuzz_client_url_LDADD = $(FUZZ_MAIN) $(LIBS_IMPORT)
t_fuzz_fuzz_import_url_LDADD = $(FUZZ_MAIN) $(LIBS_IMPORT)
t_fuzz_fuzz_journal_LDADD = $(FUZZ_MAIN) cluster/agreement/libagreement.a $(LIBS_JOURNAL)
t_fuzz_fuzz_keep_LDADD = $(FUZZ_MAIN) $(LIBS_IMPORT)
t_fuzz_fuzz_look_ahead_LDADD = $(FUZZ_MAIN) $(LIBS_MEMBERSHIP)
t_fuzz_fuzz_manifest_LDADD = $(FUZZ_MAIN) $(LIBS_JOURNAL)
t_fuzz_fuzz_meta_LDADD = $(FUZZ_MAIN) $(LIBS_PROTO)
t_fuzz_fuzz_object_LDADD = $(FUZZ_MAIN) $(LIBS_MEMBERSHIP)
t_fuzz_fuzz_pem_LDADD = $(FUZZ_MAIN) $(LIBS_NET)
t_fuzz_fuzz_positions_LDADD = $(FUZZ_MAIN) $(LIBS_AGREEMENT)
t_fuzz_fuzz_region_item_LDADD = $(FUZZ_MAIN) $(LIBS_MEMBERSHIP)
t_fuzz_fuzz_replicate_LDADD = $(FUZZ_MAIN) $(LIBS_SERVER)
t_fuzz_fuzz_saved_LDADD = $(FUZZ_MAIN) $(LIBS_SERVER)
t_fuzz_fuzz_script_LDADD = $(FUZZ_MAIN) $(LIBS_MEMBERSHIP)
t_fuzz_fuzz_settings_LDADD = $(FUZZ_MAIN) $(LIBS_SERVER)
t_fuzz_fuzz_sort_LDADD = $(FUZZ_MAIN) $(LIBS_MEMBERSHIP)
t_fuzz_fuzz_stream_LDADD = $(FUZZ_MAIN) $(LIBS_MEMBERSHIP)
t_fuzz_fuzz_topology_LDADD = $(FUZZ_MAIN) $(LIBS_CLUSTER)
t_fuzz_fuzz_problems_LDADD = $(FUZZ_MAIN) $(LIBS_CLUSTER) $(JANSSON_LIBS) -lm
t_fuzz_fuzz_unzstd_LDADD = $(FUZZ_MAIN) $(LIBS_IMPORT) $(ZSTD_LIBS)
t_fuzz_fuzz_until_LDADD = $(FUZZ_MAIN) $(LIBS_IMPORT)
t_fuzz_fuzz_usage_LDADD = $(FUZZ_MAIN) $(LIBS_CLUSTER) $(LIBS_PROTO) $(JANSSON_LIBS) -lm
t_fuzz_fuzz_users_LDADD = $(FUZZ_MAIN) $(LIBS_SERVER)
t_fuzz_fuzz_users_edit_LDADD = $(FUZZ_MAIN) $(LIBS_SERVER)
t_fuzz_fuzz_vote_LDADD = $(FUZZ_MAIN) $(LIBS_AGREEMENT)
t_fuzz_fuzz_short_multi_LDADD = $(FUZZ_MAIN) $(LIBS_MEMBERSHIP)
t_fuzz_fuzz_wake_LDADD = $(FUZZ_MAIN) $(LIBS_MEMBERSHIP)
t_fuzz_fuzz_overrides_LDADD = $(FUZZ_MAIN) $(LIBS_SERVER)
t_fuzz_fuzz_remote_LDADD = $(FUZZ_MAIN) $(LIBS_SETTINGS)
t_fuzz_fuzz_pools_LDADD = $(FUZZ_MAIN) $(LIBS_POOLS)
t_fuzz_fuzz_users_record_LDADD = $(FUZZ_MAIN) $(LIBS_USERS)
t_fuzz_fuzz_warm_reply_LDADD = $(FUZZ_MAIN) $(LIBS_WARM)

# What is found lands beside the targets; what is new is not added to the corpus by itself.
FUZZ_RUNS = $(FUZZ_TARGETS:=.run)
fuzz: $(FUZZ_RUNS)
$(FUZZ_RUNS): %.run: %
	@new=$$(mktemp -d) && trap 'rm -rf "$$new"' EXIT && echo $< && \
	./$< -max_total_time=$(FUZZ_SECONDS) -max_len=4096 -verbosity=0 -seed=$${SEED:-0} \
		-artifact_prefix=$<- $$new $(srcdir)/t/corpus/$(<:t/fuzz/fuzz_%=%) || { echo "FAILED: $<"; exit 1; }

.PHONY: fuzz $(FUZZ_RUNS)
