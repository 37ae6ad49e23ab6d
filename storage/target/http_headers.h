/* SPDX-License-Identifier: Apache-2.0
 *
 * The headers of an HTTP answer, for http.c.
 */
#ifndef SR_STORAGE_TARGET_HTTP_HEADERS_H
#define SR_STORAGE_TARGET_HTTP_HEADERS_H

#include "storage/target/http.h"

/* Forget what the headers have said. */
void sr_http_response_clear(struct sr_http_response *response);
/* libcurl's header function: take one @line. @arg: the exchange. */
size_t sr_http_on_header(char *line, size_t one, size_t size, void *arg);

#endif
