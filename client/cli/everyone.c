/* SPDX-License-Identifier: Apache-2.0
 *
 * A thread and a client for each address.
 */
#include "client/cli/everyone.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "client/cli/commands.h"
#include "proto/limits.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* guards the list, ids and names */

static void *run_visit(void *arg);

/* The visit of @url, which begins now unless it has. NULL: there are too many. */
static struct visit *visit_at(struct everyone *everyone, char *url)
{
    for (size_t i = 0; i < everyone->count; i++) {
        if (strcmp(everyone->visits[i]->url, url) == 0) {
            return everyone->visits[i];
        }
    }
    if (everyone->count == EVERYONE_MAX) {
        everyone->is_cut_short = true;
        return NULL;
    }
    struct visit *visit = everyone->visits[everyone->count++] = sr_zalloc(sizeof(*visit));
    visit->everyone = everyone;
    visit->number = everyone->count - 1;
    visit->name = visit->url = url;
    sr_remote_open_like(&visit->remote, everyone->remote);
    sr_remote_redirect(&visit->remote, &url, 1);
    sr_check(pthread_create(&visit->thread, NULL, run_visit, visit) == 0);
    return visit;
}

static void name_visit(struct visit *visit, const Strongroom__V1__NodeAddress *member)
{
    visit->is_disputed |= visit->id != 0 && visit->id != member->id;
    visit->id = visit->is_disputed ? 0 : member->id;
    visit->name = visit->is_disputed ? visit->url : member->name;
}

static void visit_member(const struct visit *witness, const Strongroom__V1__NodeAddress *member)
{
    for (size_t i = 0; i < member->n_client_urls && i < SR_CLIENT_URLS_MAX; i++) {
        struct visit *visit = visit_at(witness->everyone, member->client_urls[i]);
        if (visit != NULL) {
            name_visit(visit, member);
            visit->witnesses[witness->number] = true;
        }
    }
}

static const void *field_at(const ProtobufCMessage *message, unsigned offset)
{
    return (const char *)message + offset;
}

static void learn_members(struct visit *visit)
{
    const ProtobufCMessage *response = visit->response;
    const ProtobufCFieldDescriptor *fields = response->descriptor->fields;
    sr_check(fields[1].descriptor == &strongroom__v1__node_address__descriptor);
    Etcdserverpb__ResponseHeader *const *header = field_at(response, fields[0].offset);
    Strongroom__V1__NodeAddress **const *members = field_at(response, fields[1].offset);
    const size_t *count = field_at(response, fields[1].quantifier_offset);
    pthread_mutex_lock(&mutex);
    for (size_t i = 0; i < *count && i < SR_MEMBERS_MAX; i++) {
        const Strongroom__V1__NodeAddress *member = (*members)[i];
        if (*header != NULL && member->id == (*header)->member_id) {
            name_visit(visit, member);
        } else if (!visit->everyone->only_endpoints) {
            visit_member(visit, member);
        }
    }
    pthread_mutex_unlock(&mutex);
}

static void *run_visit(void *arg)
{
    struct visit *visit = arg;
    const struct everyone *everyone = visit->everyone;
    visit->response = sr_remote_call(&visit->remote, everyone->method, REMOTE_IDEMPOTENT,
                                   everyone->request, everyone->response, NULL, &visit->err);
    if (visit->response != NULL) {
        learn_members(visit);
        if (everyone->then != NULL) {
            everyone->then(visit);
        }
    }
    return NULL;
}

/* Of the visits of one member, the one with the most to tell counts: a second reload changes
 * nothing. */
static size_t weight_of(const struct visit *visit)
{
    return visit->response == NULL ? 0 : 1 + protobuf_c_message_get_packed_size(visit->response);
}

static int compare_visits(const void *first, const void *second)
{
    const struct visit *a = *(struct visit *const *)first;
    const struct visit *b = *(struct visit *const *)second;
    int order = strcmp(a->name, b->name);
    return order != 0 ? order : (weight_of(a) < weight_of(b)) - (weight_of(a) > weight_of(b));
}

/* A member may have addresses that we cannot reach. But one that lies must not answer for another:
 * so whoever has named the address that failed must have named the good one, too. */
static bool speaks_for(const struct visit *best, const struct visit *other)
{
    if (other->id == 0 || other->id != best->id) {
        return false;
    }
    if (best->response == NULL || other->response != NULL) {
        return true;
    }
    bool agreed = other->number >= other->everyone->remote->endpoint_count;
    for (size_t i = 0; agreed && i < EVERYONE_MAX; i++) {
        agreed = !other->witnesses[i] || best->witnesses[i];
    }
    return agreed;
}

int everyone_call(struct everyone *everyone)
{
    pthread_mutex_lock(&mutex);
    for (size_t i = 0; i < everyone->remote->endpoint_count; i++) {
        (void)visit_at(everyone, everyone->remote->endpoints[i]);
    }
    for (size_t i = 0; i < everyone->count; i++) {
        pthread_mutex_unlock(&mutex);
        pthread_join(everyone->visits[i]->thread, NULL);
        pthread_mutex_lock(&mutex);
    }
    pthread_mutex_unlock(&mutex);
    qsort(everyone->visits, everyone->count, sizeof(struct visit *), compare_visits);
    const struct visit *best = everyone->visits[0];
    for (size_t i = 1; i < everyone->count; i++) {
        struct visit *visit = everyone->visits[i];
        visit->is_repeat = speaks_for(best, visit);
        best = visit->is_repeat ? best : visit;
    }
    return !everyone->is_cut_short
               ? EXIT_DONE
               : output_failure(everyone->remote->command, EXIT_FAILED,
                                "give all nodes as --endpoints, with --only",
                                "the answers name too many addresses: some were NOT CALLED");
}

void everyone_close(struct everyone *everyone)
{
    for (size_t i = 0; i < everyone->count; i++) {
        sr_remote_close(&everyone->visits[i]->remote);
        sr_free(everyone->visits[i]);
    }
    sr_remote_close(everyone->remote);
}

int everyone_open(int argc, char **argv, void (*print_help)(void), struct everyone *everyone,
                  char **ret_reason)
{
    static const struct option options[] = {{"reason", required_argument, NULL, 'r'},
                                            {"only", no_argument, NULL, 'y'},
                                            {"help", no_argument, NULL, 'h'},
                                            REMOTE_OPTIONS,
                                            {0}};
    struct sr_remote *remote = everyone->remote;
    int option = 0;
    while ((option = options_next(argc, argv, options + (ret_reason == NULL), print_help)) != -1) {
        if (option == 'r' && ret_reason != NULL) {
            *ret_reason = optarg;
        } else if (option == 'y') {
            everyone->only_endpoints = true;
        } else if (sr_remote_option(remote, option, optarg) != EXIT_DONE) {
            return EXIT_USAGE;
        }
    }
    if (optind < argc) {
        return output_failure(remote->command, EXIT_USAGE, NULL, "unexpected argument: %s",
                              argv[optind]);
    }
    return sr_remote_open(remote, remote->command);
}
