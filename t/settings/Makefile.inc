t/settings/%: LDADD = $(LIBS_SETTINGS) $(TEST_LIBS)

if HAVE_CMOCKA
UNIT += t/settings/test_settings
endif
