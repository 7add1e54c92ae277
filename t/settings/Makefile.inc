t/settings/%: LDADD = $(LIBS_SETTINGS) $(TEST_LIBS)

if HAVE_CMOCKA
UNIT += t/settings/test_settings
endif
CRITERION_UNIT += t/settings/test_profile t/settings/test_regions
