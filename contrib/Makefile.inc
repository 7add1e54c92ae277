bashcompletiondir = $(datadir)/bash-completion/completions
bashcompletion_DATA = contrib/completions/ringctl
zshcompletiondir = $(datadir)/zsh/site-functions
dist_zshcompletion_DATA = contrib/completions/_ringctl
fishcompletiondir = $(datadir)/fish/vendor_completions.d
dist_fishcompletion_DATA = contrib/completions/ringctl.fish
prometheusdir = $(pkgdatadir)/prometheus
dist_prometheus_DATA = contrib/prometheus/ringcache.rules.yml
grafanadir = $(pkgdatadir)/grafana
dist_grafana_DATA = contrib/grafana/ringcache.json

GENERATED_UNITS = contrib/ringcached.service contrib/ringcached-backup.service
if SYSTEMD
systemdsystemunit_DATA = $(GENERATED_UNITS) contrib/ringcached-backup.timer
sysusers_DATA = contrib/ringcached.conf
pkgdata_SCRIPTS = contrib/install-config
pkgdata_DATA = contrib/ringcached.conf.sample

# The unit needs its user. A package makes it by scripts of its own.
install-data-hook:
	$(MKDIR_P) $(DESTDIR)$(sysconfdir)
	$(SHELL) $(srcdir)/contrib/install-config $(srcdir)/contrib/ringcached.conf.sample \
		$(DESTDIR)$(sysconfdir)/ringcached.conf $(DESTDIR)/etc/default/ringcached
	@test -n "$(DESTDIR)" || systemd-sysusers $(sysusersdir)/ringcached.conf 2>/dev/null || \
		echo "the unit ringcached.service runs as the user ringcached: make it, if it is not there (useradd --system ringcached)"

# An edited configuration stays.
uninstall-hook:
	! cmp -s $(srcdir)/contrib/ringcached.conf.sample $(DESTDIR)$(sysconfdir)/ringcached.conf || \
		rm -f $(DESTDIR)$(sysconfdir)/ringcached.conf
endif
contrib/ringcached.conf: contrib/ringcached.sysusers
	@$(MKDIR_P) contrib
	$(AM_V_GEN)cp $(srcdir)/contrib/ringcached.sysusers $@
$(GENERATED_UNITS): %: %.in Makefile
	@$(MKDIR_P) contrib
	$(AM_V_GEN)$(SED) 's,@bindir[@],$(bindir),; s,@sysconfdir[@],$(sysconfdir),' $(srcdir)/$@.in >$@
CLEANFILES += contrib/ringcached.conf $(GENERATED_UNITS)
EXTRA_DIST += \
	contrib/container/docker-entrypoint.sh \
	contrib/completions/ringctl \
	contrib/compose/one-server.yaml \
	contrib/compose/three-nodes.yaml \
	contrib/grafana/README.md \
	contrib/helm \
	contrib/install-config \
	contrib/prometheus/README.md \
	contrib/ringcached-backup.service.in \
	contrib/ringcached-backup.timer \
	contrib/ringcached.conf.sample \
	contrib/ringcached.service.in \
	contrib/ringcached.sysusers
