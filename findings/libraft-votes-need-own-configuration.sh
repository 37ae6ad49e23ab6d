#!/usr/bin/env bash
# libraft 0.22.1 (Debian 12 backports): a server grants its vote only if its own log lists it as a voter.
#
# The Raft thesis (section 4.1) has servers process vote requests without consulting their configuration, because
# a new voter may not have received the entry that adds it. In libraft, such a server rejects a candidate with a
# longer log and a higher term. If the quorum depends on that vote, no leader is elected.
#
# Seen:
#   voter=1 standby=0 absent=0
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
apt-get -qq download libraft-dev=0.22.1-1~bpo12+1 libraft0=0.22.1-1~bpo12+1
for package in *.deb; do dpkg -x "$package" root; done
lib=$(dirname "$(find root -name libraft.so)")

cat >vote.c <<'END'
#include <assert.h>
#include <raft.h>
#include <stdio.h>

/* Server 2 has one entry: a configuration with the voter 1, and itself in @role (-1: not at all). */
static int grants_vote(int role)
{
    static struct raft servers[3];
    static int used;
    struct raft *server = &servers[used++];
    struct raft_configuration configuration;
    struct raft_entry entry = {.term = 1, .type = RAFT_CHANGE};
    struct raft_update update;
    raft_configuration_init(&configuration);
    assert(raft_configuration_add(&configuration, 1, "1", RAFT_VOTER) == 0);
    assert(role < 0 || raft_configuration_add(&configuration, 2, "2", role) == 0);
    assert(raft_configuration_encode(&configuration, &entry.buf) == 0);
    entry.batch = entry.buf.base;
    assert(raft_init(server, NULL, NULL, 2, "2") == 0);
    struct raft_event start = {.type = RAFT_START,
                               .start = {.term = 1, .start_index = 1, .entries = &entry, .n_entries = 1}};
    assert(raft_step(server, &start, &update) == 0);

    struct raft_message request = {.type = RAFT_REQUEST_VOTE, .server_id = 1, .server_address = "1"};
    request.request_vote = (struct raft_request_vote){
        .version = 2, .term = 3, .candidate_id = 1, .last_log_index = 5, .last_log_term = 2};
    struct raft_event receive = {.type = RAFT_RECEIVE, .receive = {&request}};
    assert(raft_step(server, &receive, &update) == 0 && update.messages.n == 1);
    return update.messages.batch[0].request_vote_result.vote_granted;
}

int main(void)
{
    printf("voter=%d", grants_vote(RAFT_VOTER));
    printf(" standby=%d", grants_vote(RAFT_STANDBY));
    printf(" absent=%d\n", grants_vote(-1));
    return 0;
}
END
cc -Iroot/usr/include vote.c -o vote -L"$lib" -lraft -Wl,-rpath,"$PWD/$lib"
seen=$(./vote)
echo "$seen"
[ "$seen" = 'voter=1 standby=0 absent=0' ]
