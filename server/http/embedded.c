/* server/http/embedded.c: the bytes of the files of files.h. The Makefile assembles the page. */
#include "server/http/files.h"

const unsigned char file_page[] = {
#embed "server/http/page.html"
};
const size_t file_page_len = sizeof(file_page);

const unsigned char file_openapi[] = {
#embed "openapi.json"
};
const size_t file_openapi_len = sizeof(file_openapi);
