noinst_LIBRARIES += server/http/libhttp.a
server_http_libhttp_a_SOURCES = \
	server/http/access.c \
	server/http/answer.c \
	server/http/basic.c server/http/basic.h \
	server/http/browser/browser.h \
	server/http/browser/dialogue.c server/http/browser/dialogue.h \
	server/http/browser/excerpt.c server/http/browser/excerpt.h \
	server/http/browser/query.c server/http/browser/query.h \
	server/http/browser/render.c server/http/browser/render.h \
	server/http/browser/search.c \
	server/http/browser/value.c \
	server/http/clients.c \
	server/http/exchange.c server/http/exchange.h \
	server/http/exposition.c server/http/exposition.h \
	server/http/figures.c server/http/figures.h \
	server/http/embedded.c \
	server/http/files.c server/http/files.h \
	server/http/framing.c server/http/framing.h \
	server/http/history/event_list.c server/http/history/event_list.h \
	server/http/history/history.c server/http/history/history.h \
	server/http/history/impl.h \
	server/http/history/node_events.c \
	server/http/history/recorder.c server/http/history/recorder.h \
	server/http/history/setting_events.c server/http/history/setting_events.h \
	server/http/history/tbl/events.h server/http/history/tbl/series.h \
	server/http/http.c server/http/http.h \
	server/http/impl.h \
	server/http/inside.c server/http/inside.h \
	server/http/items.c \
	server/http/jobs.c \
	server/http/latencies.c server/http/latencies.h \
	server/http/metrics.c \
	server/http/old_peers.c server/http/old_peers.h \
	server/http/origin.c server/http/origin.h \
	server/http/pool_header.c \
	server/http/prefixes.c \
	server/http/reply.c server/http/reply.h \
	server/http/session.c server/http/session.h \
	server/http/shared_text.c server/http/shared_text.h \
	server/http/stat_lines.c server/http/stat_lines.h \
	server/http/tokens.c server/http/tokens.h \
	server/http/usage.c \
	server/http/view.c \
	server/http/tbl/memcached.h
EXTRA_DIST += server/http/README.md server/http/browser/README.md server/http/history/README.md

# The dashboard is one page: its styles and scripts are inserted in this order.
dashboard_styles = \
	server/http/dashboard/frame.css \
	server/http/dashboard/views.css \
	server/http/dashboard/browser.css
dashboard_scripts = \
	server/http/dashboard/elements.js \
	server/http/dashboard/format.js \
	server/http/dashboard/sources.js \
	server/http/dashboard/rates.js \
	server/http/dashboard/state.js \
	server/http/dashboard/navigation.js \
	server/http/dashboard/chart.js \
	server/http/dashboard/events.js \
	server/http/dashboard/regions.js \
	server/http/dashboard/overview.js \
	server/http/dashboard/nodes.js \
	server/http/dashboard/pools.js \
	server/http/dashboard/memory.js \
	server/http/dashboard/clients.js \
	server/http/dashboard/keys.js \
	server/http/dashboard/bytes.js \
	server/http/dashboard/browser_value.js \
	server/http/dashboard/browser.js \
	server/http/dashboard/commands.js \
	server/http/dashboard/login.js \
	server/http/dashboard/main.js
server/http/page.html: server/http/dashboard/page.html $(dashboard_styles) $(dashboard_scripts)
	$(AM_V_GEN)$(MKDIR_P) $(@D) && sed $(foreach f,$(dashboard_styles),-e '/^<style>$$/r $(srcdir)/$f') \
		$(foreach f,$(dashboard_scripts),-e '/^<script>$$/r $(srcdir)/$f') $< > $@
server/http/embedded.$(OBJEXT): server/http/page.html
CLEANFILES += server/http/page.html
EXTRA_DIST += server/http/openapi.json server/http/dashboard/README.md server/http/dashboard/page.html \
	$(dashboard_styles) $(dashboard_scripts)
