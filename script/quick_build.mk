# GNU make rules for configure --enable-quick-build, which script/server and script/test use.

# Trying the built-in rules on thousands of sources and headers would double the time that make
# takes to start.
MAKEFLAGS += --no-builtin-rules

# The compiler writes the dependency files itself. Automake's tracking starts several more processes
# for each object, in configure and again in make.
AM_CFLAGS += -pipe -MMD -MP $(if $(findstring gcc,$(firstword $(CC))),-fpch-deps)
quick_objects := $(patsubst %.c,%.o,$(filter %.c,$(SOURCES)))
quick_dependencies := $(wildcard $(addsuffix *.d,precompiled/ $(sort $(dir $(quick_objects)))))
include $(quick_dependencies)

# Parsing headers is a third of the compiler's work. So the objects of a large directory share a
# precompiled header that most of its sources include. That can hide a missing #include, which
# clang-tidy then reports.
DEFAULT_INCLUDES += $(patsubst %.gch,-include %,$(filter %.gch,$^))

# This source defines a macro that changes OpenSSL's headers.
unshared = server/resp/script/source.o
# This one has its own struct seal.
unshared += server/region/restart/file.o
# This one must wait for a generated file.
unshared += server/http/embedded.o

with_link = $(addprefix server/,link pools warm grant near txn region fanout)

# These directories have half of the code, and a small part of the run time. With a sanitizer, -O0
# compiles them 40 % faster than -O1. It causes false warnings, so they are left to other builds.
# Objects that share a precompiled header need the same flags.
ifneq ($(RC_SAN_CFLAGS),)
cold = auth net ringctl $(with_link) $(addprefix server/,settings tls keeper resp membership http main)
$(addsuffix /%.o,$(cold)): CFLAGS += -O0 -w
# These tests spend their time in the product's code.
light_tests = auth command exec forward fuzz grant link main near net proto region resp ringctl settings stats types
$(light_tests:%=t/%/%.o): CFLAGS += -O0
# -O0 cannot compile a call of an ALWAYS_INLINE function through a pointer.
unshared += server/resp/fast.o
server/resp/fast.o: CFLAGS += -O1
# A build ID is a hash of the whole program, which takes a fifth of the time of a link.
LDFLAGS += -Wl,--build-id=none
endif

# $(call precompile,NAME,DIRECTORIES,HEADERS)
define precompile
$(filter $(addsuffix /%,$(2)),$(filter-out $(unshared),$(quick_objects))): precompiled/$(1).h.gch
precompiled/$(1).h: $(srcdir)/script/quick_build.mk
	@$(MKDIR_P) precompiled && printf '\043include "%s"\n' base/banned.h $(3) >$$@
endef

$(eval $(call precompile,slab,slab,slab/state.h))
$(eval $(call precompile,worker,$(addprefix server/,push stats command exec),server/core/worker.h))
$(eval $(call precompile,link,$(with_link),server/core/worker.h server/link/cluster.h))
$(eval $(call precompile,replicate,server/replicate,server/replicate/state.h))
$(eval $(call precompile,forward,server/forward,server/forward/impl.h))
$(eval $(call precompile,resp,server/resp,server/resp/call.h))
$(eval $(call precompile,membership,server/membership,server/membership/impl.h))
$(eval $(call precompile,ringctl,ringctl,ringctl/ringctl.h))

precompiled/%.h.gch: precompiled/%.h
	$(AM_V_CC)$(COMPILE) -x c-header -c -o $@ $<

$(CRITERION_UNIT): LIBS += t/lib/no_certificates.o -Wl,--export-dynamic-symbol=mbedtls_x509_crt_parse_file
$(CRITERION_UNIT): t/lib/no_certificates.o
ifneq ($(filter -fsanitize-undefined-trap-on-error,$(CFLAGS)),)
LIBS += t/lib/trap_reports.o
$(PROGRAMS) $(check_PROGRAMS) $(EXTRA_PROGRAMS): t/lib/trap_reports.o
endif
linked_in = t/lib/no_certificates.o t/lib/trap_reports.o
$(linked_in): %.o: %.c
	$(AM_V_CC)$(MKDIR_P) $(@D) && $(COMPILE) -c -o $@ $<

# The objects in BORROWED are copied from the build directory LENDER instead of compiled (script/test).
$(BORROWED): private CC = cp $(LENDER)/$@ $(LENDER)/$(@:.o=.d) $(@D) && :

mostlyclean-am: mostlyclean-quick
mostlyclean-quick:
	rm -rf precompiled $(linked_in:.o=.[do]) $(quick_dependencies)
.PHONY: mostlyclean-quick
