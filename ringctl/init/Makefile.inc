EXTRA_DIST += ringctl/init/README.md ringctl/init/start.sh

ringctl_ringctl_SOURCES += \
	ringctl/init/addresses.c ringctl/init/addresses.h \
	ringctl/init/certificate.c ringctl/init/certificate.h \
	ringctl/init/files.c ringctl/init/files.h \
	ringctl/init/generate.c ringctl/init/generate.h \
	ringctl/init/instructions.c ringctl/init/instructions.h \
	ringctl/init/setup.c ringctl/init/setup.h \
	ringctl/init/start_script.h

nodist_ringctl_ringctl_SOURCES = ringctl/init/start_script.c
ringctl/init/start_script.c: ringctl/init/start.sh
	$(AM_V_GEN)$(MKDIR_P) $(@D) && { \
		echo '#include "ringctl/init/start_script.h"' && echo 'const char start_script[] = {' && \
		od -An -v -t u1 $< | sed 's/  */,/g; s/^,//; s/$$/,/' && \
		echo '}; const size_t start_script_len = sizeof(start_script);'; } > $@
CLEANFILES += ringctl/init/start_script.c
