# Metrics, health, the API and the dashboard. Screenshots are saved next to the log.
t/http/%: LDADD = $(LIBS_HTTP) $(TEST_LIBS)

if HAVE_CMOCKA
UNIT += t/http/test_exposition
endif
CRITERION_UNIT += t/http/test_history

SCRIPT_TESTS += \
	t/http/access.py \
	t/http/actions.py \
	t/http/activity.py \
	t/http/api.py \
	t/http/key_browser.py \
	t/http/last_hour.py \
	t/http/metrics.py \
	t/http/page.py \
	t/http/page_browser.py \
	t/http/page_regions.py \
	t/http/page_states.py \
	t/http/page_clients.py \
	t/http/page_views.py \
	t/http/problems.py \
	t/http/protocol.py
THREAD_TESTS += t/http/metrics.py
FULL_ONLY_TESTS += t/http/page_browser.py t/http/page_regions.py

EXTRA_DIST += \
	t/http/alerts.yml \
	t/http/exporter.tsv

CLEANFILES += t/http/page-*.png
