EXTRA_DIST += server/resp/slots/README.md
