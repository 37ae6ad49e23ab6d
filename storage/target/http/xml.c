/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses XML as a stream, with fixed limits on depth and text size. Document types are
 * rejected, because entity expansion could make a small response grow without bound.
 */
#include "storage/target/http/xml.h"

#include <expat.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"

#define DEPTH_MAX   16
#define ELEMENT_MAX 64

struct state {
    XML_Parser parser;
    sr_xml_element_cb call;
    void *arg;
    struct sr_err *err;
    int status;
    unsigned depth;
    char names[DEPTH_MAX][ELEMENT_MAX];
    char text[SR_XML_TEXT_MAX];
    size_t text_size;
};

static void stop(struct state *state, int status)
{
    if (state->status == SR_OK) {
        state->status = status;
        XML_StopParser(state->parser, XML_FALSE);
    }
}

static void on_start(void *arg, const XML_Char *name, const XML_Char **attributes)
{
    struct state *state = arg;
    (void)attributes;
    if (state->depth == DEPTH_MAX || strlen(name) >= ELEMENT_MAX) {
        stop(state, sr_err_set(state->err, SR_FORMAT, "the XML response is nested too deeply"));
        return;
    }
    snprintf(state->names[state->depth++], ELEMENT_MAX, "%s", name);
    state->text_size = 0;
}

static void on_end(void *arg, const XML_Char *name)
{
    struct state *state = arg;
    /* Expat can still call a handler after it was stopped, such as for the end of an empty
     * element. */
    if (state->status != SR_OK) {
        return;
    }
    state->depth--;
    state->text[state->text_size] = 0;
    const char *parent = state->depth == 0 ? "" : state->names[state->depth - 1];
    int status = state->call(state->arg, parent, name, state->text, state->err);
    state->text_size = 0;
    if (status != SR_OK) {
        stop(state, status);
    }
}

static void on_text(void *arg, const XML_Char *text, int size)
{
    struct state *state = arg;
    if ((size_t)size >= sizeof(state->text) - state->text_size) {
        stop(state,
             sr_err_set(state->err, SR_FORMAT, "the XML response has a text that is too long"));
        return;
    }
    memcpy(state->text + state->text_size, text, (size_t)size);
    state->text_size += (size_t)size;
}

/* No storage service sends a document type. */
static void on_doctype(void *arg, const XML_Char *name, const XML_Char *system,
                       const XML_Char *public, int has_internal_subset)
{
    struct state *state = arg;
    (void)name;
    (void)system;
    (void)public;
    (void)has_internal_subset;
    stop(state, sr_err_set(state->err, SR_FORMAT, "the XML response has a document type"));
}

SR_DEFINE_AUTO_PTR(XML_ParserFree, XML_Parser);

int sr_xml_read(struct sr_bytes document, sr_xml_element_cb call, void *arg, struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) struct state *state = sr_zalloc(sizeof(*state));
    while (document.size > 0 && strchr(" \t\r\n", document.data[0]) != NULL &&
           document.data[0] != 0) { /* keepalive whitespace from S3 */
        document.data++;
        document.size--;
    }
    SR_AUTO_PTR(XML_ParserFree) XML_Parser parser = XML_ParserCreate(NULL);
    state->parser = parser;
    state->call = call;
    state->arg = arg;
    state->err = err;
    if (state->parser == NULL || document.size > INT32_MAX) {
        return sr_err_set(err, SR_LIMIT, "out of memory for parsing the response");
    }
    XML_SetUserData(state->parser, state);
    XML_SetElementHandler(state->parser, on_start, on_end);
    XML_SetCharacterDataHandler(state->parser, on_text);
    XML_SetStartDoctypeDeclHandler(state->parser, on_doctype);
    enum XML_Status good =
        XML_Parse(state->parser, (const char *)document.data, (int)document.size, 1);
    SR_TRY(state->status);
    if (good != XML_STATUS_OK) {
        return sr_err_set(err, SR_FORMAT, "the response is not XML: %s",
                          XML_ErrorString(XML_GetErrorCode(state->parser)));
    }
    return SR_OK;
}

static void copy_word(char *out, size_t size, const char *text)
{
    size_t used = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-");
    if (text[used] == 0 && used < size) {
        memcpy(out, text, used + 1);
    }
}

static int on_error_element(void *arg, const char *parent, const char *name, const char *text,
                            struct sr_err *err)
{
    struct sr_service_error *error = arg;
    (void)err;
    if (strcmp(parent, "Error") != 0) {
        return SR_OK;
    }
    if (strcmp(name, "Code") == 0) {
        copy_word(error->code, sizeof(error->code), text);
    } else if (strcmp(name, "Region") == 0) {
        copy_word(error->region, sizeof(error->region), text);
    }
    return SR_OK;
}

void sr_xml_error(struct sr_bytes document, struct sr_service_error *ret)
{
    memset(ret, 0, sizeof(*ret));
    /* Keep what was parsed before an error, because S3 may echo the entire request after the code.
     * A proxy's error page has no such elements. */
    if (document.size > 0) {
        (void)sr_xml_read(document, on_error_element, ret, NULL);
    }
}
