# GNU make rules for configure --enable-quick-build, which script/server and script/test use.

# The compiler writes the dependency files itself. Automake's tracking starts several more processes
# for each object, in configure and again in make.
AM_CFLAGS += -pipe -MMD -MP
quick_objects := $(patsubst %.c,%.o,$(filter %.c,$(SOURCES)))
quick_dependencies := $(wildcard $(addsuffix *.d,precompiled/ $(sort $(dir $(quick_objects)))))
include $(quick_dependencies)

# Parsing headers is a third of the compiler's work. So the objects of a large directory share a
# precompiled header that most of its sources include. That can hide a missing #include, which
# clang-tidy then reports.
DEFAULT_INCLUDES += $(patsubst %.gch,-include %,$(filter %.gch,$^))

# This source defines a macro that changes OpenSSL's headers.
unshared = server/resp/script/source.o

# $(call precompile,NAME,DIRECTORIES,HEADERS)
define precompile
$(filter $(addsuffix /%,$(2)),$(filter-out $(unshared),$(quick_objects))): precompiled/$(1).h.gch
precompiled/$(1).h: $(srcdir)/script/quick_build.mk
	@$(MKDIR_P) precompiled && printf '\043include "%s"\n' base/banned.h $(3) >$$@
endef

$(eval $(call precompile,slab,slab,slab/state.h))
$(eval $(call precompile,worker,$(addprefix server/,push stats command exec),server/core/worker.h))
$(eval $(call precompile,link,$(addprefix server/,link pools grant near txn fanout),server/core/worker.h server/link/cluster.h))
$(eval $(call precompile,replicate,server/replicate,server/replicate/state.h))
$(eval $(call precompile,forward,server/forward,server/forward/impl.h))
$(eval $(call precompile,resp,server/resp,server/resp/call.h))
$(eval $(call precompile,membership,server/membership,server/membership/impl.h))
$(eval $(call precompile,ringctl,ringctl/commands ringctl/backup,ringctl/ringctl.h))

precompiled/%.h.gch: precompiled/%.h
	$(AM_V_CC)$(COMPILE) -x c-header -c -o $@ $<

mostlyclean-am: mostlyclean-quick
mostlyclean-quick:
	rm -rf precompiled $(quick_dependencies)
.PHONY: mostlyclean-quick
