/* server/http/files.h: files of this folder that the server sends: the page at /, and the description of the API. */
#ifndef SERVER_HTTP_FILES_H
#define SERVER_HTTP_FILES_H

#include <stddef.h>

struct evhttp_request;
struct http_site;

/* In embedded.c, from dashboard/ and openapi.json. */
extern const unsigned char file_page[], file_openapi[];
extern const size_t file_page_len, file_openapi_len;

void files_page(struct http_site *site, struct evhttp_request *request, const char *rest);
void files_openapi(struct http_site *site, struct evhttp_request *request, const char *rest);

#endif
