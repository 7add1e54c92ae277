EXTRA_DIST += ringctl/init/README.md ringctl/init/start.sh

ringctl_ringctl_SOURCES += \
	ringctl/init/addresses.c ringctl/init/addresses.h \
	ringctl/init/certificate.c ringctl/init/certificate.h \
	ringctl/init/files.c ringctl/init/files.h \
	ringctl/init/generate.c ringctl/init/generate.h \
	ringctl/init/instructions.c ringctl/init/instructions.h \
	ringctl/init/setup.c ringctl/init/setup.h
