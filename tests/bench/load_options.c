/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses the command line of strongroom-load.
 */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/bench/load.h"

static enum load_op parse_op(const char *name)
{
    static const char *const names[] = {"put",   "get",   "sget",  "mix",   "fill",
                                        "watch", "grant", "renew", "stream"};
    for (unsigned i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(name, names[i]) == 0) {
            return (enum load_op)i;
        }
    }
    load_die("unknown --op; see --help", name);
}

static void print_help(void)
{
    puts("usage: strongroom-load --endpoints H:P[,H:P] --cacert F --cert F --key F\n"
         "  --op put|get|sget|mix|fill   workload (sget: serializable get; mix: 90 % gets)\n"
         "  --op watch                   watch keys, then print \"watching\". Calls are events,\n"
         "                               each timed from its put. SIGTERM stops it early\n"
         "  --op grant|renew             grant --keys leases; renew them, one stream per client\n"
         "  --op stream                  read all keys once by RangeStream. Calls are keys\n"
         "  --per-call N                 watchers or renewals in flight per client;\n"
         "                               fill: puts per transaction\n"
         "  --scatter                    name keys by a fixed permutation of their numbers\n"
         "  --subjects                   put each key under its own subject\n"
         "  --first-key N                start of the key space\n"
         "  --clients N                  concurrent calls\n"
         "  --connections N              default: the smaller of clients and 16\n"
         "  --keys N --value-bytes N     key space and size of values\n"
         "  --seconds S                  duration (fill: until every key is written)\n"
         "  --rate N                     start N calls per second, timed from when each was due.\n"
         "                               Default: start the next call after each response\n"
         "  --survive                    connect to the next endpoint when a server fails, and\n"
         "                               report the outages\n"
         "  --seed N\n"
         "STRONGROOM_TOKEN in the environment is sent as the token.");
    exit(0);
}

void load_parse(int argc, char **argv, struct load_options *options)
{
    static const struct option names[] = {{"endpoints", 1, NULL, 'e'},
                                          {"cacert", 1, NULL, 'a'},
                                          {"cert", 1, NULL, 'c'},
                                          {"key", 1, NULL, 'k'},
                                          {"op", 1, NULL, 'o'},
                                          {"clients", 1, NULL, 'n'},
                                          {"connections", 1, NULL, 'm'},
                                          {"keys", 1, NULL, 'K'},
                                          {"value-bytes", 1, NULL, 'v'},
                                          {"seconds", 1, NULL, 's'},
                                          {"seed", 1, NULL, 'S'},
                                          {"survive", 0, NULL, 'u'},
                                          {"rate", 1, NULL, 'r'},
                                          {"per-call", 1, NULL, 'p'},
                                          {"first-key", 1, NULL, 'f'},
                                          {"scatter", 0, NULL, 'x'},
                                          {"subjects", 0, NULL, 'j'},
                                          {"help", 0, NULL, 'h'},
                                          {NULL, 0, NULL, 0}};
    options->token = getenv("STRONGROOM_TOKEN");
    int option = 0;
    while ((option = getopt_long(argc, argv, "", names, NULL)) != -1) {
        switch (option) {
        case 'e':
            options->endpoints = optarg;
            break;
        case 'a':
            options->ca = optarg;
            break;
        case 'c':
            options->certificate = optarg;
            break;
        case 'k':
            options->key = optarg;
            break;
        case 'o':
            options->op = parse_op(optarg);
            break;
        case 'n':
            options->clients = (unsigned)strtoul(optarg, NULL, 10);
            break;
        case 'm':
            options->connections = (unsigned)strtoul(optarg, NULL, 10);
            break;
        case 'K':
            options->keys = strtoull(optarg, NULL, 10);
            break;
        case 'f':
            options->first_key = strtoull(optarg, NULL, 10);
            break;
        case 'p':
            options->per_call = (unsigned)strtoul(optarg, NULL, 10);
            break;
        case 'v':
            options->value_bytes = (unsigned)strtoul(optarg, NULL, 10);
            break;
        case 's':
            options->seconds = strtod(optarg, NULL);
            break;
        case 'r':
            options->rate = strtod(optarg, NULL);
            break;
        case 'S':
            options->seed = strtoull(optarg, NULL, 10);
            break;
        case 'u':
            options->survive = true;
            break;
        case 'j':
            options->subjects = true;
            break;
        case 'x':
            options->scatter = true;
            break;
        case 'h':
            print_help();
            break;
        default:
            exit(2);
        }
    }
    if (options->endpoints == NULL || options->ca == NULL || options->certificate == NULL ||
        options->key == NULL || options->clients == 0 || options->keys == 0) {
        load_die("usage", "--endpoints, --cacert, --cert and --key are required; see --help");
    }
    if (options->rate < 0 ||
        (options->rate > 0 && (options->survive || options->op == LOAD_FILL))) {
        load_die("--rate", "must be above 0, and cannot be used with --survive or --op fill");
    }
    if (options->connections == 0) {
        options->connections = options->clients < 16 ? options->clients : 16;
    }
    if (options->connections > LOAD_CONNECTIONS_MAX || options->connections > options->clients) {
        load_die("--connections", "must be at most 1024, and at most one per client");
    }
}
